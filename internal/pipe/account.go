package pipe

import "net"

// Account returns a Conn without a socket, for memory that belongs to no connection alone. Only Charge, SetConsumer and Close may be
// called. onClose runs when the account is closed or evicted.
func (b *Budget) Account(onClose func()) *Conn {
	return NewConn(closerConn{close: onClose}, Options{Budget: b})
}

// closerConn adapts a close function to net.Conn. All other methods panic.
type closerConn struct {
	net.Conn
	close func()
}

func (c closerConn) Close() error {
	c.close()
	return nil
}
