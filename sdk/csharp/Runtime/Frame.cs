#nullable enable
using System;
using System.Buffers.Binary;
using System.IO;

namespace Trunkline
{
    /// <summary>The frame types that a client and a node exchange.</summary>
    internal enum FrameType : byte
    {
        Data = 2,
        Close = 3,
        Ack = 4,
        Repeat = 5,
        Heartbeat = 17,
        HeartbeatAck = 18,
        GoAway = 19,
        Connect = 23,
        Connected = 24,
        Gap = 25,
        Token = 26,
        Lost = 27,
    }

    [Flags]
    internal enum FrameFlags : byte
    {
        None = 0,
        More = 1,
        Continues = 2,
        Unreliable = 4,
        Resumed = 8,
    }

    /// <summary>One frame of the native protocol. <c>go doc ./wire</c> describes the format.</summary>
    internal struct Frame
    {
        /// <summary>The largest frame, including its length prefix.</summary>
        public const int MaxSize = 34 << 10;
        public const int MaxFragment = 32 << 10;
        public const int MaxMessage = 16 << 20;

        public FrameType Type;
        public FrameFlags Flags;
        public uint Channel;
        public ulong Seq;
        public ulong Index;
        public uint Size;
        public ushort Code;
        public ReadOnlyMemory<byte> Payload;

        /// <summary>The fields of a frame, in the order of their bytes.</summary>
        [Flags]
        private enum Fields { Channel = 1, Seq = 2, Index = 4, Size = 8, Code = 16, Payload = 32 }

        /// <summary>Whether the frame starts a fragmented message, and therefore has that message's size.</summary>
        public readonly bool IsFirstFragment => (Flags & (FrameFlags.More | FrameFlags.Continues)) == FrameFlags.More;

        /// <summary>Writes the frame with its length prefix, and returns the number of bytes.</summary>
        public readonly int Encode(Span<byte> output)
        {
            var fields = Layout();
            var writer = new ByteWriter(output.Slice(4));
            writer.Number((byte)Type, 1);
            writer.Number((byte)Flags, 1);
            if ((fields & Fields.Channel) != 0) writer.Number(Channel, 4);
            if ((fields & Fields.Seq) != 0) writer.Number(Seq, 8);
            if ((fields & Fields.Index) != 0) writer.Number(Index, 8);
            if ((fields & Fields.Size) != 0) writer.Number(Size, 4);
            if ((fields & Fields.Code) != 0) writer.Number(Code, 2);
            if ((fields & Fields.Payload) != 0) writer.Bytes(Payload.Span);
            BinaryPrimitives.WriteInt32BigEndian(output, writer.Length);
            return 4 + writer.Length;
        }

        /// <summary>Decodes the first frame, whose payload aliases the input. Returns its size, or 0 if it is incomplete.</summary>
        /// <exception cref="InvalidDataException">The frame is malformed.</exception>
        public static int Decode(ReadOnlyMemory<byte> input, out Frame frame)
        {
            frame = default;
            if (input.Length < 4) return 0;
            var length = BinaryPrimitives.ReadInt32BigEndian(input.Span);
            if (length < 2 || length > MaxSize - 4) throw new InvalidDataException($"frame has the invalid length {(uint)length}");
            if (input.Length < 4 + length) return 0;

            var reader = new ByteReader(input.Slice(4, length));
            frame.Type = (FrameType)reader.Number(1);
            frame.Flags = (FrameFlags)reader.Number(1);
            var fields = frame.Layout();
            if ((fields & Fields.Channel) != 0) frame.Channel = (uint)reader.Number(4);
            if ((fields & Fields.Seq) != 0) frame.Seq = reader.Number(8);
            if ((fields & Fields.Index) != 0) frame.Index = reader.Number(8);
            if ((fields & Fields.Size) != 0) frame.Size = (uint)reader.Number(4);
            if ((fields & Fields.Code) != 0) frame.Code = (ushort)reader.Number(2);
            if ((fields & Fields.Payload) != 0) frame.Payload = reader.Rest;
            else if (!reader.Rest.IsEmpty) throw new InvalidDataException("frame has trailing bytes");
            return 4 + length;
        }

        private readonly Fields Layout()
        {
            var valid = Type switch
            {
                FrameType.Data => Flags <= FrameFlags.Unreliable, // an unreliable message has no fragments
                FrameType.Connect => Flags is FrameFlags.None or FrameFlags.Resumed,
                _ => Flags == FrameFlags.None,
            };
            if (!valid) throw new InvalidDataException($"frame of type {(byte)Type} has the invalid flags {(byte)Flags}");
            return Type switch
            {
                FrameType.Data => Fields.Channel | Fields.Seq | (IsFirstFragment ? Fields.Size : 0) | Fields.Payload,
                FrameType.Close => Fields.Channel | Fields.Seq | Fields.Code | Fields.Payload,
                FrameType.Ack or FrameType.Repeat => Fields.Channel | Fields.Seq,
                FrameType.Heartbeat => Fields.Seq | Fields.Index | Fields.Size,
                FrameType.HeartbeatAck => Fields.Seq | Fields.Size,
                FrameType.GoAway => Fields.Code | Fields.Payload,
                FrameType.Connect or FrameType.Connected => Fields.Payload,
                FrameType.Gap or FrameType.Lost => Fields.Channel | Fields.Seq | Fields.Index,
                FrameType.Token => Fields.Size | Fields.Payload,
                _ => throw new InvalidDataException($"frame has the unknown type {(byte)Type}"),
            };
        }
    }
}
