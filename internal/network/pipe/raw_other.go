//go:build !unix

package pipe

import "errors"

// rawSockets is false on systems without socket file descriptors. The stubs in this file are never called.
const rawSockets = false

func readFD(int, []byte) (int, error)   { return 0, errors.ErrUnsupported }
func writeFD(int, []byte) (int, error)  { return 0, errors.ErrUnsupported }
func peekFD(int, []byte) (int, error)   { return 0, errors.ErrUnsupported }
func readPipe(int, []byte) (int, error) { return 0, errors.ErrUnsupported }
