package storemarks

import (
	"encoding/json"
	"errors"
	"os"
	"runtime"
	"strings"
	"syscall"

	"github.com/trunkline-edge/trunkline/internal/system/pids"
)

// holder is the content of a Presence.
type holder struct {
	Host    string `json:"host"`
	PID     int    `json:"pid"`
	Machine string `json:"machine"` // the scope of PID, or empty if that is unknown
}

func thisProcess() holder {
	host, _ := os.Hostname()
	h := holder{Host: host, PID: os.Getpid()}
	if runtime.GOOS != "linux" {
		h.Machine = host
		return h
	}

	// Containers and cloned hosts can share a host name.
	if scope, ok := pids.Scope(); ok {
		h.Machine = host + " " + scope
	}
	return h
}

func (h holder) encode() []byte {
	data, _ := json.Marshal(h) // strings and numbers always encode
	return append(data, '\n')
}

func decodeHolder(data []byte) (h holder) {
	_ = json.Unmarshal(data, &h) // the holder of a corrupt file counts as running
	return h
}

// hasExited reports whether the holder was a process of this machine, and no longer exists.
func (h holder) hasExited() bool {
	if h.Machine == "" || h.Machine != thisProcess().Machine || h.PID <= 0 {
		return false
	}
	process, err := os.FindProcess(h.PID)
	if err != nil { // only Windows looks the process up
		return !errors.Is(err, os.ErrPermission)
	}
	defer func() { _ = process.Release() }()
	return errors.Is(process.Signal(syscall.Signal(0)), os.ErrProcessDone)
}

// predatesBoot reports whether the holder had this host's name, but another boot ID. A cloned host looks the same.
func (h holder) predatesBoot() bool {
	theirs, ours := strings.Fields(h.Machine), strings.Fields(thisProcess().Machine)
	return len(theirs) > 1 && len(ours) > 1 && theirs[0] == ours[0] && theirs[1] != ours[1]
}
