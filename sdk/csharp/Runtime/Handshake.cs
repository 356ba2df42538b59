#nullable enable
using System;
using System.Text;

namespace Trunkline
{
    /// <summary>The hello, and the bodies of the frames Connect and Connected.</summary>
    internal static class Handshake
    {
        public const int MaxToken = 8 << 10;

        /// <summary>Version 1, with the features for backend versions (1), resuming (16), waiting rooms (256) and late acknowledgements (2097152).</summary>
        public static readonly byte[] Hello = { (byte)'T', (byte)'R', (byte)'K', (byte)'1', 1, 1, 0, 32, 1, 17 };

        /// <summary>Builds Connect. <c>next</c> numbers the client's next message, and <c>seen</c> the last one that it received.</summary>
        public static Frame Connect(RoomOptions options, byte[] client, string token, bool resumed, ulong next, ulong seen)
        {
            var body = new byte[MaxToken + 512];
            var writer = new ByteWriter(body);
            for (var i = 0; i < options.App.Length; i += 2) writer.Number(Convert.ToByte(options.App.Substring(i, 2), 16), 1);
            writer.Bytes(client);
            writer.Number(next, 8);
            writer.Number(seen, 8);
            writer.Text(options.Room);
            writer.Text(token);
            writer.Text(options.Version ?? "");
            var region = resumed ? "" : options.Region ?? "";
            if (!string.IsNullOrEmpty(options.BackendVersion) || region.Length > 0) writer.Text(options.BackendVersion ?? "");
            if (region.Length > 0) writer.Text(region);
            var flags = resumed ? FrameFlags.Resumed : FrameFlags.None;
            return new Frame { Type = FrameType.Connect, Flags = flags, Payload = body.AsMemory(0, writer.Length) };
        }

        /// <summary>Returns the room's ID, the number that the node expects next, and the first number that it will send.</summary>
        public static (string Room, ulong Next, ulong Down) ReadConnected(Frame frame)
        {
            var reader = new ByteReader(frame.Payload);
            return (Base36(reader.Number(8)), reader.Number(8), reader.Number(8));
        }

        private static string Base36(ulong number)
        {
            var text = new StringBuilder();
            do text.Insert(0, "0123456789abcdefghijklmnopqrstuvwxyz"[(int)(number % 36)]);
            while ((number /= 36) > 0);
            return text.ToString();
        }
    }
}
