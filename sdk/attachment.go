package sdk

import (
	"context"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// attachment is one connection from the backend to a node. It implements tunnel.Handler and turns incoming frames into room
// events.
type attachment struct {
	b              *Backend
	tun            *tunnel.Attachment
	addr           nodeAddr
	remote         netip.AddrPort
	flushRequests  chan struct{} // asks controlLoop to flush the tunnel
	goAway         chan struct{} // signaled when the tunnel must be replaced, as after GoAway
	flushTimer     *time.Timer   // flushes the output of slow handlers
	flushScheduled atomic.Bool   // flushTimer is running
	inputs         map[uint32]*inboundChannel
	traces         map[wire.RoomID]*roomTrace // of the rooms that are about to be loaded
	dirty          []*Room                    // rooms with new events since the last call to Flush

	requests        map[uint32]*request // by channel, until the node has closed it
	hadRequests     atomic.Bool
	sawRequests     atomic.Bool               // a request has been open since the seeker has last cleared this
	refusesRequests atomic.Bool               // the tunnel is about to close
	stopAt          atomic.Pointer[time.Time] // the end of the stop time; nil before Backend.FinishRequests
}

// inboundChannel tracks the incoming messages of one session on one tunnel channel.
type inboundChannel struct {
	att             *attachment
	conn            wire.ConnID
	channel         uint32
	session         *Session
	nextSeq         uint64
	resendRequested bool            // a resend from nextSeq has been requested
	ackNowQueued    atomic.Bool     // the inbox has an event for AckNow
	silent          bool            // the node has reported that the client does not answer
	prev            *inboundChannel // the session's previous channel on this tunnel
}

func newAttachment(b *Backend, a *tunnel.Attachment) *attachment {
	att := &attachment{
		b: b, tun: a, flushRequests: make(chan struct{}, 1), goAway: make(chan struct{}, 1),
		inputs: make(map[uint32]*inboundChannel), requests: make(map[uint32]*request), traces: make(map[wire.RoomID]*roomTrace),
	}
	att.flushTimer = time.AfterFunc(time.Hour, func() {
		att.flushScheduled.Store(false)
		a.Flush()
	})
	att.fitGrace()
	return att
}

// scheduleFlush arranges for the tunnel to be flushed within flushAfter, even if handlers are still running.
func (att *attachment) scheduleFlush() {
	if !att.flushScheduled.Load() && att.flushScheduled.CompareAndSwap(false, true) {
		att.flushTimer.Reset(flushAfter)
	}
}

// serve handles incoming frames until the tunnel closes. Canceling ctx notifies the node of the shutdown and closes the
// tunnel.
func (att *attachment) serve(ctx context.Context) error {
	ended := make(chan struct{})
	var loop sync.WaitGroup
	loop.Go(func() { att.controlLoop(ctx, ended) })
	err := att.tun.Run(context.WithoutCancel(ctx), att)
	att.flushTimer.Stop()
	close(ended)
	loop.Wait()
	return err
}

// controlLoop handles flush requests, shutdown, and the timeouts for sessions to resume.
func (att *attachment) controlLoop(ctx context.Context, ended <-chan struct{}) {
	rejoin := time.NewTimer(att.b.cfg.RejoinWait)
	defer rejoin.Stop()
	resume := time.NewTimer(resumeTime)
	defer resume.Stop()
	done := ctx.Done()
	for {
		select {
		case <-ended:
			return
		case <-done:
			done = nil
			att.refusesRequests.Store(true)
			att.tun.IgnoreGrants(true)
			att.b.lease.End() // the rooms may move as soon as the tunnel has closed
			att.tun.AnnounceShutdown()
			awaitCommits := commitRooms(att.b.allRooms())
			att.finishRequests(att.lastWait(), true)
			awaitCommits()
			att.b.restRooms()
			att.tun.Close("going_away")
		case <-att.flushRequests:
			// Yield first, so that other rooms can buffer their output and share this write.
			runtime.Gosched()
			att.tun.Flush()
		case <-resume.C:
			att.postToAll((*Room).disconnectMissing)
		case <-rejoin.C:
			att.postToAll((*Room).expireSessions)
		}
	}
}

// postToAll lets the worker of each room call f.
func (att *attachment) postToAll(f func(*Room, *attachment)) {
	for _, r := range att.b.allRooms() {
		r.post(event{kind: evTask, do: func() { f(r, att) }})
	}
}

// enqueue queues an event for r, and reports whether r accepted it. If r is idle, its handlers start at the next call to
// Flush.
func (att *attachment) enqueue(r *Room, e event, payload []byte) (queued bool) {
	e.att = att
	r.mu.Lock()
	first, queued := r.inbox.add(e, payload)
	r.mu.Unlock()
	if first {
		att.dirty = append(att.dirty, r)
	}
	return queued
}

// Flush starts the handlers of every room that has new events.
func (att *attachment) Flush() {
	if len(att.requests) > 0 {
		att.sawRequests.Store(true)
	}
	for i, r := range att.dirty {
		att.dirty[i] = nil
		att.b.startWorker(r)
	}
	att.dirty = att.dirty[:0]
}

// NewRoom sets up a room that a user has created.
func (att *attachment) NewRoom(id wire.RoomID, epoch wire.Epoch, user, data []byte) {
	if r, created := att.b.findOrCreateRoom(att, id, epoch); created {
		att.enqueue(r, event{kind: evNew, user: string(user)}, data)
	}
}

// Open adds a session to its room and loads the room if necessary.
func (att *attachment) Open(o tunnel.Session) {
	r, created := att.b.findOrCreateRoom(att, o.Room, o.Epoch)
	if created {
		r.use.watch(&o)
		att.enqueue(r, event{kind: evLoad}, nil)
	}
	if r.channels == nil {
		r.channels = make(map[uint32]struct{})
	}
	r.channels[o.Channel] = struct{}{}
	if o.Kind.IsRequest() {
		att.openRequest(r, &o)
		return
	}
	session := r.bindSession(att, &o)
	in := &inboundChannel{att: att, conn: o.Conn, channel: o.Channel, session: session, nextSeq: o.Next}
	if latest := session.newestChannel; latest != nil && latest.att == att {
		in.prev = latest
	}
	session.newestChannel, att.inputs[o.Channel] = in, in
	att.enqueue(r, event{kind: evOpen, session: session, channel: o.Channel}, nil)
}

// Data queues a message for its room. It drops duplicates and requests a resend if a reliable message is missing.
func (att *attachment) Data(channel uint32, seq uint64, payload []byte, unreliable bool) {
	in := att.inputs[channel]
	if in == nil {
		if q := att.requests[channel]; q != nil && !unreliable {
			q.receiveBody(payload)
		}
		return
	}
	r := in.session.room
	if unreliable {
		att.enqueue(r, event{kind: evUnreliable, session: in.session}, payload)
		return
	}
	switch {
	case seq == in.nextSeq:
		in.nextSeq++
		in.resendRequested, in.session.sentData = false, true
		if att.enqueue(r, event{kind: evData, session: in.session, channel: channel, seq: seq}, payload) {
			return
		}
	case seq < in.nextSeq:
		att.tun.Uplink(r.id, r.epoch).Ack(channel, min(seq, in.session.lastAcked.Load()))
	case !in.resendRequested:
		in.resendRequested = true
		att.tun.Uplink(r.id, r.epoch).Repeat(channel, in.nextSeq)
	}
	r.returnCredit(att, len(payload))
}

// Closed ends a channel's session after the queued messages have been handled. A session with another open channel continues
// on that channel instead.
func (att *attachment) Closed(channel uint32, _ uint64, code wire.Code, reason []byte) {
	in := att.inputs[channel]
	if in == nil {
		if q := att.requests[channel]; q != nil {
			delete(att.requests, channel)
			delete(q.room.channels, channel)
			q.closedByNode(code, reason)
		}
		return
	}
	r := in.session.room
	delete(att.inputs, channel)
	delete(r.channels, channel)
	in.session.channelClosed(in, code, reason)
	if !in.session.sentData && in.session.skip(att, channel) {
		return
	}
	if !att.enqueue(r, event{kind: evClose, session: in.session, channel: channel, mayResume: code == wire.CodeAbnormal}, nil) {
		att.tun.CloseChannel(channel)
	}
}

// unlink removes a closed channel from its session and returns the newest remaining channel, or nil. While a client switches
// nodes, its session has two channels, which can close in either order.
func (in *inboundChannel) unlink() (latest *inboundChannel) {
	at := &in.session.newestChannel
	for *at != nil && *at != in {
		at = &(*at).prev
	}
	if *at == in {
		*at = in.prev
	}
	return in.session.newestChannel
}

// Released evicts a room after the node has confirmed its release.
func (att *attachment) Released(id wire.RoomID, epoch wire.Epoch) { att.evict(id, epoch) }

// NotOwner evicts a room that now belongs to another backend.
func (att *attachment) NotOwner(id wire.RoomID, epoch wire.Epoch) { att.evict(id, epoch) }

// CreateCanceled evicts and deletes a room whose creator will not learn its ID.
func (att *attachment) CreateCanceled(id wire.RoomID, epoch wire.Epoch) {
	if r := att.b.findRoom(id, epoch); r != nil {
		r.use.createCanceled.Store(true)
		att.evict(id, epoch)
	}
}

func (att *attachment) evict(id wire.RoomID, epoch wire.Epoch) {
	if r := att.b.findRoom(id, epoch); r != nil {
		for channel := range r.channels {
			delete(att.inputs, channel)
			delete(att.requests, channel)
		}
		r.channels = nil
		att.b.removeRoom(r)
		r.evict()
	}
	att.tun.Uplink(id, epoch).End()
}

// GoAway makes Backend.awaitReplacement look for another node.
func (att *attachment) GoAway() {
	att.b.nodes.Avoid(att.remote)
	chans.Wake(att.goAway)
}

// flushOutput flushes the tunnel. If other rooms are running handlers, controlLoop performs the flush instead, so that
// several rooms share one write.
func (att *attachment) flushOutput(otherRoomsBusy bool) {
	if otherRoomsBusy {
		chans.Wake(att.flushRequests)
	} else {
		att.tun.Flush()
	}
}
