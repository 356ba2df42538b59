#nullable enable
using System;
using System.IO;

namespace Trunkline
{
    /// <summary>Splits the bytes from a node into frames, and joins the fragments of messages.</summary>
    internal sealed class FrameReader
    {
        private readonly byte[] buffer = new byte[2 * Frame.MaxSize];
        private int start;
        private int end;
        private bool greeted;
        private byte[]? message; // a message whose last fragment is yet to come
        private int filled;

        /// <summary>Returns room for more bytes. Call it only after <see cref="TryRead"/> has returned false.</summary>
        public Memory<byte> Free()
        {
            Buffer.BlockCopy(buffer, start, buffer, 0, end - start);
            (start, end) = (0, end - start);
            return buffer.AsMemory(end);
        }

        /// <summary>Accepts bytes that were written to <see cref="Free"/>.</summary>
        public void Advance(int count) => end += count;

        /// <summary>
        /// Returns the next frame. For Data, <c>data</c> is the whole message and belongs to the caller. Any other payload is valid
        /// until the next call of <see cref="Free"/>.
        /// </summary>
        /// <exception cref="InvalidDataException">The bytes violate the protocol.</exception>
        public bool TryRead(out Frame frame, out byte[]? data)
        {
            (frame, data) = (default, null);
            if (!greeted && !ReadHello()) return false;
            while (Frame.Decode(buffer.AsMemory(start, end - start), out frame) is var size and > 0)
            {
                start += size;
                if (frame.Type != FrameType.Data) return true;
                data = (frame.Flags & (FrameFlags.More | FrameFlags.Continues)) == 0 ? frame.Payload.ToArray() : AddFragment(frame);
                if (data != null) return true;
            }
            return false;
        }

        private bool ReadHello()
        {
            if (end < Handshake.Hello.Length) return false;
            if (!buffer.AsSpan().StartsWith(Handshake.Hello.AsSpan(0, 4))) throw new InvalidDataException("hello is missing");
            start = Handshake.Hello.Length;
            return greeted = true;
        }

        private byte[]? AddFragment(Frame frame)
        {
            if (frame.IsFirstFragment)
            {
                if (frame.Size > Frame.MaxMessage) throw new InvalidDataException("message exceeds 16 MiB");
                (message, filled) = (new byte[frame.Size], 0);
            }
            if (message == null || !frame.Payload.TryCopyTo(message.AsMemory(filled))) throw new InvalidDataException("fragment fits no message");
            filled += frame.Payload.Length;
            if ((frame.Flags & FrameFlags.More) != 0) return null;
            if (filled < message.Length) throw new InvalidDataException("message is shorter than announced");
            var whole = message;
            message = null;
            return whole;
        }
    }
}
