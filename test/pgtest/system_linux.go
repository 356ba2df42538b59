package pgtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/user"
	"syscall"
)

// loopbackIP returns an address that nothing else uses, so that a crashed server's port stays free.
func loopbackIP() string {
	return fmt.Sprintf("127.%d.%d.%d", 128+rand.N(127), rand.N(256), 1+rand.N(254))
}

// attributes make a program end with this process, and run as nobody instead of root, which both servers refuse.
func attributes() (*syscall.SysProcAttr, error) {
	attr := &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGQUIT}
	if os.Geteuid() != 0 {
		return attr, nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		return nil, err
	}
	attr.Credential = new(syscall.Credential)
	_, err = fmt.Sscan(nobody.Uid+" "+nobody.Gid, &attr.Credential.Uid, &attr.Credential.Gid)
	return attr, err
}

// handOver gives a file to the user who runs the programs.
func handOver(path string) error {
	attr, err := attributes()
	if err != nil || attr.Credential == nil {
		return err
	}
	return os.Chown(path, int(attr.Credential.Uid), int(attr.Credential.Gid))
}
