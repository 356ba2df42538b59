package sdk

import (
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// SaveRoom saves and releases a room after its queued messages. A room that is not in memory is released at once. So is one whose
// store has failed, because its worker may hang, and its clients resend all that it has not committed.
func (att *attachment) SaveRoom(id wire.RoomID, epoch wire.Epoch) {
	r := att.b.findRoom(id, epoch)
	if r != nil && att.b.storeHealth() == Failed {
		r.requests.interrupt(true, true)
		att.evict(id, epoch)
		r = nil
	}
	if r != nil && att.b.handlers.Moving != nil {
		att.b.wg.Go(func() {
			att.b.handlers.Moving(r)
			r.post(event{kind: evMove, att: att}) // a stopped room has already left
		})
	} else if r == nil || !att.enqueue(r, event{kind: evMove}, nil) {
		att.tun.Uplink(id, epoch).Release()
	}
}

// RoomHandled records a client's last message that the room's previous backend handled. It loads the room if necessary.
func (att *attachment) RoomHandled(id wire.RoomID, epoch wire.Epoch, h tunnel.Handled) {
	r, created := att.b.findOrCreateRoom(att, id, epoch)
	if created {
		att.enqueue(r, event{kind: evLoad}, nil)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended.add(endedSession{client: clientKey{User: h.User, ID: h.Client}, lastHandled: h.Seq})
}

// handleMove saves the room, reports each client's last handled message, and releases the room.
func (r *Room) handleMove(att *attachment) {
	if !r.isActiveOn(att) {
		return
	}
	r.sendAcks()
	if err := r.saveForMove(); err != nil {
		r.b.cfg.Log.Error("cannot save room "+r.id.String()+", so the room does not move", "err", err)
		r.withUplink(att, tunnel.Uplink.SaveFailed)
		if r.commits.Abandoned() { // the room could never commit again
			r.releaseOrEvict()
		}
		return
	}
	if !r.isActiveOn(att) {
		return
	}
	r.withUplink(att, func(up tunnel.Uplink) {
		report := func(client clientKey, seq uint64) {
			if seq > 0 {
				up.Handled(tunnel.Handled{User: client.User, Client: client.ID, Seq: seq})
			}
		}
		for _, e := range r.ended.list { // oldest first, because the node keeps the end of a long list
			if s := r.sessions[e.client]; s == nil || s.lastHandled < e.lastHandled {
				report(e.client, e.lastHandled)
			}
		}
		for _, s := range r.sessions {
			report(s.client, s.lastHandled)
		}
	})
	r.moving = r.Release() == nil // fails only if the tunnel or the room has just ended, which also ends the move
}

// reportUnsaved lets the node take the room, if another backend can try it.
func (r *Room) reportUnsaved() {
	r.mu.Lock()
	att := r.att
	r.mu.Unlock()
	r.withUplink(att, tunnel.Uplink.SaveFailed)
}

// saveForMove commits a stored room. Without a store it only calls Handlers.Save, which then stores the content itself.
func (r *Room) saveForMove() (err error) {
	if r.stored != nil {
		return r.commits.Save()
	}
	if r.b.handlers.Save != nil {
		_, err = r.callSave()
	}
	return err
}
