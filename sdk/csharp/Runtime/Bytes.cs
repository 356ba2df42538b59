#nullable enable
using System;
using System.IO;
using System.Text;

namespace Trunkline
{
    /// <summary>Writes big-endian fields to a buffer that is large enough.</summary>
    internal ref struct ByteWriter
    {
        private readonly Span<byte> output;

        public ByteWriter(Span<byte> output)
        {
            this.output = output;
            Length = 0;
        }

        public int Length { get; private set; }

        public void Number(ulong value, int size)
        {
            for (var shift = 8 * (size - 1); shift >= 0; shift -= 8) output[Length++] = unchecked((byte)(value >> shift));
        }

        public void Bytes(ReadOnlySpan<byte> bytes)
        {
            bytes.CopyTo(output.Slice(Length));
            Length += bytes.Length;
        }

        /// <summary>Writes UTF-8 with a length prefix of two bytes.</summary>
        public void Text(string text)
        {
            var bytes = Encoding.UTF8.GetBytes(text);
            Number((ulong)bytes.Length, 2);
            Bytes(bytes);
        }
    }

    /// <summary>Reads big-endian fields.</summary>
    internal struct ByteReader
    {
        public ByteReader(ReadOnlyMemory<byte> input) => Rest = input;

        public ReadOnlyMemory<byte> Rest { get; private set; }

        public ulong Number(int size)
        {
            if (Rest.Length < size) throw new InvalidDataException("frame is truncated");
            ulong value = 0;
            foreach (var b in Rest.Span.Slice(0, size)) value = value << 8 | b;
            Rest = Rest.Slice(size);
            return value;
        }
    }
}
