//go:build !linux

package pipe

import "errors"

// canPoll is false, because parking is implemented only on Linux. The stubs in this file are never called.
const canPoll = false

type poller struct{}

func newPoller() (*poller, error) { return nil, errors.ErrUnsupported }
func (*poller) add(int32) error   { return errors.ErrUnsupported }
func (*poller) remove(int32)      {}
func (*poller) run(func(int32))   {}
func (*poller) close()            {}
