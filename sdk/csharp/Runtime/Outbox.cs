#nullable enable
using System;
using System.Collections.Generic;

namespace Trunkline
{
    /// <summary>Numbers the client's messages, and keeps them until the backend has acknowledged them.</summary>
    internal sealed class Outbox
    {
        private const int Overhead = 64; // bytes counted per message

        private readonly Queue<Frame> kept = new();
        private readonly int limit;
        private ulong last;

        public Outbox(int limit) => this.limit = limit;

        public IReadOnlyCollection<Frame> Messages => kept;

        public long Bytes { get; private set; }

        /// <summary>The number of the oldest unacknowledged message, or else of the next message.</summary>
        public ulong First => last + 1 - (ulong)kept.Count;

        public Frame Add(byte[] data)
        {
            if (kept.Count > 0 && Bytes + data.Length + (long)Overhead * kept.Count > limit)
            {
                throw new InvalidOperationException($"{Bytes} bytes are unacknowledged: send less, or raise MaxUnacknowledged");
            }
            var message = new Frame { Type = FrameType.Data, Seq = ++last, Payload = data };
            kept.Enqueue(message);
            Bytes += data.Length;
            return message;
        }

        public void ForgetBefore(ulong seq)
        {
            while (kept.Count > 0 && First < seq) Bytes -= kept.Dequeue().Payload.Length;
        }
    }
}
