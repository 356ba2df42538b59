package room

import (
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
)

// ToAll queues a message for every accepted session, skipping the session with channel number except. It returns the number
// of recipients.
func (r *Room) ToAll(b *Batch, except uint32, payload []byte, unreliable bool) (n int) {
	var shared *pipe.Shared
	if len(payload) >= minSharedSize && len(r.sessions) > 1 {
		shared = r.env.Memory.Share(r.memoryConsumer(), payload)
		defer shared.Release()
	}
	for _, s := range r.sessions {
		if s.accepted && s.Info.Channel != except && !s.agent.isUpgrading() {
			s.deliver(b, payload, shared, unreliable)
			n++
		}
	}
	return n
}

// memoryConsumer returns the consumer of the room's broadcasts. It looks the app up in the table only once.
func (r *Room) memoryConsumer() ratelimit.Consumer {
	if !r.consumer.Has(ratelimit.Room) {
		r.consumer = r.env.Consumer(r.App).InRoom(uint64(r.ID))
	}
	return r.consumer
}
