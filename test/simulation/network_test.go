package simulation

import "time"

// network carries calls, which may be lost, repeated or reordered, and connections, which keep their order.
type network struct {
	latency     time.Duration                             // the longest normal delay between two nodes
	lastMile    time.Duration                             // the same for backends and clients
	lossyOneIn  int                                       // 0 if the network is reliable outside partitions
	cutUntil    [machineCount][machineCount]time.Duration // by sender and receiver
	lostRenewal [nodeCount]int                            // the number of a node's next renewals to drop
}

func (w *world) isCut(from, to *process) bool { return w.now < w.cutUntil[from.machine][to.machine] }

func (w *world) mishap() bool {
	return w.lossyOneIn > 0 && w.now < w.lastFaultAt && w.oneIn(w.lossyOneIn)
}

// arrival returns when a packet arrives that is retransmitted until it gets through.
func (p *process) arrival(to *process) time.Duration {
	w, start, latency := p.w, p.w.now, p.w.latency
	switch {
	case p == to:
		return start + 1
	case w.isCut(p, to):
		start = w.cutUntil[p.machine][to.machine]
	case w.mishap():
		p.reach("a packet is delayed")
		start += w.between(0, pick(w, 300*ms, 3*time.Second))
	}
	if max(p.machine, to.machine) >= nodeCount {
		latency = w.lastMile
	}
	return start + w.between(latency/2, latency)
}

// call sends one request or response between nodes.
func (p *process) call(to *process, run func()) {
	w := p.w
	switch {
	case p == to:
	case w.isCut(p, to) && !w.oneIn(4):
		p.reach("a partition drops a call")
		return
	case w.mishap():
		p.reach("a call is lost")
		return
	case w.mishap():
		p.reach("a call is duplicated")
		w.push(event{at: p.arrival(to) + w.between(0, 2*time.Second), process: to, run: run})
	}
	w.push(event{at: p.arrival(to), process: to, run: run})
}

// socket is one end of a connection.
type socket struct {
	process     *process
	peer        *socket
	onClose     func() // called when the peer or the network has closed the connection
	closed      bool
	broken      bool // the connection carries no further frames
	needsLease  bool // frames wait while the process has no lease
	lastArrival time.Duration
	silence     time.Duration // the sum of the ticks since the last frame
}

// dial returns both ends of a new connection. The caller sets their onClose functions.
func (p *process) dial(to *process) (near, far *socket) {
	ends := &[2]socket{{process: p}, {process: to}}
	near, far = &ends[0], &ends[1]
	near.peer, far.peer = far, near
	p.sockets, to.sockets = append(p.sockets, near), append(to.sockets, far)
	if to.dead {
		far.close()
	}
	return near, far
}

// send makes the peer call run, after all earlier frames.
func (s *socket) send(run func()) {
	if s.closed || s.broken {
		return
	}
	s.lastArrival = max(s.lastArrival+1, s.process.arrival(s.peer.process))
	s.process.w.push(event{at: s.lastArrival, process: s.peer.process, socket: s.peer, run: run})
}

func (s *socket) close() {
	s.send(s.peer.fail)
	s.closed = true
}

// fail closes the socket, and notifies its own process.
func (s *socket) fail() {
	if !s.closed {
		s.close()
		s.onClose()
	}
}

// reset breaks the connection. This end notices at once and drops the frames in flight, and the peer notices after the delay.
func (s *socket) reset(delay time.Duration) {
	s.broken, s.peer.broken = true, true
	s.process.after(0, s.fail)
	s.peer.process.after(delay, s.peer.fail)
}
