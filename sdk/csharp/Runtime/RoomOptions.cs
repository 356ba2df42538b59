#nullable enable
using System;
using System.Collections.Generic;
using System.Text;
using System.Threading.Tasks;

namespace Trunkline
{
    /// <summary>The room to join, and how to log in. A <see cref="Trunkline.Room"/> copies its options.</summary>
    public sealed class RoomOptions
    {
        /// <summary>One or more nodes, such as "https://eu.example.com". They are tried in turn.</summary>
        public IReadOnlyList<string> Nodes { get; set; } = Array.Empty<string>();

        /// <summary>The app ID, 64 hex digits.</summary>
        public string App { get; set; } = "";

        /// <summary>The name or the ID of the room, 1 to 64 bytes.</summary>
        public string Room { get; set; } = "";

        /// <summary>The player's token. Without it and <see cref="GetToken"/>, the client logs in as a new user.</summary>
        public string? Token { get; set; }

        /// <summary>
        /// Returns a fresh token. <see cref="Room.Poll"/> calls it if the client has no token, if the token is about to expire, and
        /// if the node has rejected it. If the user changes, the unacknowledged messages are reported as lost.
        /// </summary>
        public Func<Task<string>>? GetToken { get; set; }

        /// <summary>The name with which the client logs in if it has no token. Without one, it logs in anonymously.</summary>
        public string? Nickname { get; set; }

        /// <summary>Whether the client's own login asks for a renewable token. If not, the guest is a new user after its expiry.</summary>
        public bool Renewable { get; set; }

        /// <summary>The version of your program, for the backend.</summary>
        public string? Version { get; set; }

        /// <summary>The version that the room's backend must have.</summary>
        public string? BackendVersion { get; set; }

        /// <summary>The region in which the room runs from now on, if this join opens it and it has no named home yet.</summary>
        public string? Region { get; set; }

        /// <summary>The most bytes of sent messages that may wait for the backend's acknowledgement.</summary>
        public int MaxUnacknowledged { get; set; } = 4 << 20;

        /// <summary>The most bytes of received messages that may wait for <see cref="Room.Poll"/>. More become a gap.</summary>
        public int MaxUnpolled { get; set; } = 32 << 20;

        internal RoomOptions CheckedCopy()
        {
            if (Size(Room) is < 1 or > 64) throw new ArgumentException("room name must be 1 to 64 bytes");
            if (Size(Version) > 64 || Size(BackendVersion) > 64) throw new ArgumentException("a version must be at most 64 bytes");
            if (Size(Region) > 64) throw new ArgumentException("a region must be at most 64 bytes");
            if (MaxUnacknowledged < 1 || MaxUnpolled < 1) throw new ArgumentException("MaxUnacknowledged and MaxUnpolled must be positive");
            return (RoomOptions)MemberwiseClone();
        }

        private static int Size(string? text) => Encoding.UTF8.GetByteCount(text ?? "");
    }
}
