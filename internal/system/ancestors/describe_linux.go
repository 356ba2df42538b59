package ancestors

import (
	"fmt"
	"os"
	"strings"
)

// describe returns a zero value for what it cannot read.
func describe(pid int) (parent int, environ []string) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, field, _ := strings.Cut(string(status), "\nPPid:")
	_, _ = fmt.Sscan(field, &parent)

	block, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	if err != nil {
		return parent, nil
	}
	return parent, strings.Split(string(block), "\x00")
}
