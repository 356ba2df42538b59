package request

// handlerStack is the stack size that a handler typically needs.
const handlerStack = 8 << 10

// growStack makes room for handlerStack bytes on a new goroutine's stack in one step. The runtime would double the stack several times, and
// walk all frames each time. The garbage collector later frees what stays unused.
//
//go:noinline
func growStack() {
	var frame [handlerStack]byte
	keep(frame[:])
}

// keep stops the compiler from removing the frame.
//
//go:noinline
func keep([]byte) {}
