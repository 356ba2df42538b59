//go:build !linux

package nodeport

import "net"

// retransmitOften does nothing here, because only Linux has a socket option that repeats lost TCP packets without backoff.
func retransmitOften(net.Conn) {}
