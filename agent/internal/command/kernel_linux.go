package command

import (
	"errors"
	"runtime"
	"syscall"
)

// kernelRefuses asks the kernel to load a program, because a container cannot see which emulators its host has. As a traced process,
// the program stops before its first instruction. The result is unknown where tracing is forbidden.
func kernelRefuses(path string) (refuses, isKnown bool) {
	runtime.LockOSThread() // the tracer is a thread, at whose end the program would continue
	defer runtime.UnlockOSThread()
	pid, err := syscall.ForkExec(path, []string{path}, &syscall.ProcAttr{Sys: &syscall.SysProcAttr{Ptrace: true}})
	if err != nil {
		refuses = errors.Is(err, syscall.ENOEXEC) || errors.Is(err, syscall.ENOENT)
		return refuses, refuses
	}
	_ = syscall.Kill(pid, syscall.SIGKILL) // fails only after the exit
	for {
		var status syscall.WaitStatus
		_, err = syscall.Wait4(pid, &status, 0, nil)
		if !errors.Is(err, syscall.EINTR) && !status.Stopped() {
			return false, status.Signal() == syscall.SIGKILL // a seccomp filter ends the attempt with SIGSYS
		}
	}
}
