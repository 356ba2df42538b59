#nullable enable
namespace Trunkline
{
    /// <summary>What the client does after a connection has ended.</summary>
    internal enum Reconnect { Now, Elsewhere, Later, Never }

    /// <summary>Why a connection ended or failed.</summary>
    public sealed class CloseReason
    {
        internal const int Normal = 1000;
        internal const int Broken = 1006;
        internal const int TryLater = 1013;
        internal const int BadToken = 4002;
        internal const int TokenExpired = 4401;
        internal const int Banned = 4403;
        internal const int UnknownApp = 4502;
        internal const string BrokenText = "The connection to the node broke";

        internal CloseReason(int code, string text) => (Code, Text) = (code, text);

        /// <summary>The close code, from docs/reference/close-codes.md or from the backend.</summary>
        public int Code { get; }

        /// <summary>The reason in words.</summary>
        public string Text { get; }

        internal bool NeedsNewToken => Code is BadToken or TokenExpired;

        internal Reconnect Policy => Code switch
        {
            1001 or 1005 or Broken or 1012 => Reconnect.Elsewhere,
            4409 => Reconnect.Now,
            4000 or BadToken or 4003 or TokenExpired or (>= 4403 and <= 4406) => Reconnect.Never,
            1011 or TryLater or (>= 3000 and < 3500) or (>= 4000 and < 4500) => Reconnect.Later,
            _ => Reconnect.Never,
        };

        /// <summary>Returns the code and the text.</summary>
        public override string ToString() => $"{Code} {Text}";

        internal static CloseReason OfHttpStatus(int status, string text) =>
            new(status switch { 401 => BadToken, 429 or 503 => TryLater, _ => Broken }, text);
    }
}
