#nullable enable
using System;
using System.Collections.Generic;

namespace Trunkline
{
    /// <summary>What a <see cref="Room"/> shows of its connection.</summary>
    internal struct RoomState
    {
        public RoomStatus Status;
        public CloseReason? Reason;
        public WaitReason Waiting;
        public string? Node;
        public string? Id;
    }

    internal enum EventKind { Message, Gap, Lost, State, Call }

    internal struct RoomEvent
    {
        public EventKind Kind;
        public Message Message;
        public MessageRange Range;
        public RoomState State;
        public Action? Call;
    }

    /// <summary>The events that wait for <see cref="Room.Poll"/>. It is safe for concurrent use.</summary>
    internal sealed class Inbox
    {
        private const int Overhead = 128; // bytes counted per event

        private readonly Queue<RoomEvent> events = new();
        private readonly int limit;
        private long bytes;

        public Inbox(int limit) => this.limit = limit;

        public int Count
        {
            get { lock (events) return events.Count; }
        }

        public void Add(RoomEvent next)
        {
            lock (events)
            {
                if (bytes > limit) Compact();
                Enqueue(next);
            }
        }

        public bool TryTake(out RoomEvent next)
        {
            lock (events)
            {
                if (!events.TryDequeue(out next)) return false;
                bytes -= Cost(next);
                return true;
            }
        }

        /// <summary>Replaces all messages by one gap, after which the game reloads the room anyway, and all states by the latest.</summary>
        private void Compact()
        {
            RoomEvent? state = null;
            var missed = false;
            for (var left = events.Count; left > 0 && TryTake(out var old); left--)
            {
                if (old.Kind == EventKind.State) state = old;
                else if (old.Kind is EventKind.Lost or EventKind.Call) Enqueue(old);
                else missed |= !old.Message.Unreliable;
            }
            if (state != null) Enqueue(state.Value);
            if (missed) Enqueue(new RoomEvent { Kind = EventKind.Gap });
        }

        private void Enqueue(RoomEvent next)
        {
            events.Enqueue(next);
            bytes += Cost(next);
        }

        private static int Cost(RoomEvent e) => Overhead + (e.Kind == EventKind.Message ? e.Message.Data.Length : 0);
    }
}
