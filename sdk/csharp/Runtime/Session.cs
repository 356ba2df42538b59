#nullable enable
using System;
using System.Collections.Generic;
using System.Security.Cryptography;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Trunkline
{
    /// <summary>
    /// A client's stay in a room, across connections. It runs on the thread pool, so that it lasts while the game does not poll, and
    /// reports through the inbox. Callers hold <see cref="Lock"/>.
    /// </summary>
    internal sealed class Session : IDisposable
    {
        private const int CloseTime = 5000; // how many milliseconds Close waits for the backend
        private const ulong Stride = 1 << 24; // separates the numberings of two backends

        private readonly RoomOptions options;
        private readonly Inbox inbox;
        private readonly Tokens tokens;
        private readonly byte[] clientId = new byte[16];
        private readonly CancellationTokenSource ending = new();
        private readonly TaskCompletionSource<Task> left = Tasks.NewSource<Task>();
        private HashSet<string> unasked = new(); // the nodes that have yet to reject a rejoin before the client believes it
        private RoomState state;
        private Connection? pending; // replaces Current once its node has accepted the client
        private string user = ""; // the sender of the outbox's messages
        private ulong written; // the last message that a connection has carried
        private ulong seen; // the last message received
        private ulong seenAtConnect;
        private bool renumbered; // until the first gap: the previous connection has begun another backend's numbering during a move
        private bool renewing;
        private bool closing;

        public Session(RoomOptions options, Inbox inbox, Tokens tokens)
        {
            (this.options, this.inbox, this.tokens) = (options, inbox, tokens);
            Outbox = new Outbox(options.MaxUnacknowledged);
            RandomNumberGenerator.Fill(clientId);
        }

        public object Lock { get; } = new();

        public Outbox Outbox { get; }

        public Connection? Current { get; private set; }

        public bool TokenRejected { get; private set; }

        public bool IsClosed => state.Status == RoomStatus.Closed;

        public CancellationToken Ended => ending.Token;

        public bool HasJoined => state.Id != null;

        public ulong Send(byte[] data)
        {
            var message = Outbox.Add(data);
            if (Current != null) written = message.Seq;
            Current?.Send(message);
            if (IsClosed) ReportLost(message.Seq, message.Seq + 1); // the game has not polled since the end
            return message.Seq;
        }

        /// <summary>Leaves once the backend has handled all messages. The task completes when the connections are closed.</summary>
        public Task CloseAsync()
        {
            if (!closing)
            {
                closing = true;
                if (Outbox.Messages.Count == 0) Dispose();
                else AwaitAcknowledgements();
            }
            return left.Task.Unwrap();
        }

        // The heartbeat names the last message, so that the backend does not wait for its saveEvery.
        private void AwaitAcknowledgements()
        {
            Current?.Send(new Frame { Type = FrameType.Heartbeat, Index = Outbox.First + (ulong)Outbox.Messages.Count - 1 });
            _ = Task.Run(GiveUpAsync);
        }

        /// <summary>Leaves at once.</summary>
        public void Dispose() => Finish(new CloseReason(CloseReason.Normal, "Closed"));

        /// <summary>Asks the node of an open socket to accept the client.</summary>
        public Connection Join(NodeSocket socket, string node, string token)
        {
            _ = pending?.LeaveAsync();
            SetUser(Login.UserOf(token));
            pending = new Connection(this, socket, node);
            if (IsClosed) _ = pending.LeaveAsync();
            pending.Send(Handshake.Connect(options, clientId, token, HasJoined, Outbox.First, seenAtConnect = seen));
            return pending;
        }

        /// <summary>Discards the connection and the messages of a previous user, so that nothing is sent as someone else.</summary>
        public void SetUser(string next)
        {
            if (next.Length == 0) return; // the node rejects the token
            var previous = user;
            user = next;
            if (previous.Length == 0 || previous == next || IsClosed) return;
            _ = Current?.LeaveAsync();
            if (Current != null) SetStatus(RoomStatus.Reconnecting, new CloseReason(CloseReason.Broken, "New user"));
            Current = null;
            if (Outbox.Messages.Count > 0) Lose(Outbox.First, Outbox.First + (ulong)Outbox.Messages.Count);
        }

        /// <summary>Gives up the messages that the backend may have handled, since it would not recognize them from another user.</summary>
        public void BecomeNewUser()
        {
            user = ""; // nobody else shares the client's own login, so unsent messages carry over
            if (!IsClosed && Outbox.First <= written) Lose(Outbox.First, written + 1);
        }

        /// <summary>Handles the end of a connection, or of an attempt that got none, and returns what to do next.</summary>
        public Reconnect HandleEnd(Connection? connection, CloseReason reason)
        {
            if (connection != null && MayBeOtherCluster(connection, reason)) reason = new CloseReason(CloseReason.Broken, reason.Text);
            if (pending == connection) pending = null;
            if (Current == connection) Current = null;
            if (IsClosed) return Reconnect.Never;
            var then = reason.Policy;
            if (reason.NeedsNewToken && tokens.CanReplace && !TokenRejected) (TokenRejected, then) = (true, Reconnect.Now);
            if (then == Reconnect.Never) Finish(reason);
            else if (Current == null) SetStatus(HasJoined ? RoomStatus.Reconnecting : RoomStatus.Connecting, reason);
            return then;
        }

        // Reports whether a node may have rejected a rejoin only because its address has gone to another cluster. That is ruled out once
        // the token has expired, or every node has rejected it.
        private bool MayBeOtherCluster(Connection connection, CloseReason reason)
        {
            if (!HasJoined) return false;
            if (!reason.NeedsNewToken && reason.Code != CloseReason.UnknownApp) return false;
            if (connection != pending)
            {
                unasked = new HashSet<string> { connection.Node }; // it has served the session, so it can judge the next token too
                return false;
            }

            unasked.Remove(connection.Node);
            if (unasked.Count > 0 && !Login.HasExpired(tokens.Current!)) return true;
            unasked = new HashSet<string>(tokens.Nodes); // for the next token
            return false;
        }

        public void Handle(Connection connection, Frame frame, byte[]? data)
        {
            switch (frame.Type)
            {
                case FrameType.Connected when connection == pending:
                    SwitchTo(connection, frame);
                    break;
                case FrameType.Data:
                    Receive(frame.Seq, new Message(data!, frame.Flags == FrameFlags.Unreliable));
                    break;
                case FrameType.Gap:
                    Miss(frame.Index, frame.Seq);
                    break;
                case FrameType.Heartbeat when connection == Current:
                    var waiting = frame.Size <= (uint)WaitReason.SlowHandler ? (WaitReason)frame.Size : WaitReason.Unknown;
                    if (waiting == state.Waiting) break;
                    state.Waiting = waiting;
                    SetStatus(state.Status, state.Reason);
                    break;
                case FrameType.Token when !renewing:
                    renewing = true;
                    _ = Task.Run(RenewAsync);
                    break;
                case FrameType.Repeat:
                    connection.SendFrom(frame.Seq);
                    break;
                // A pending connection still needs every message from the number that it has announced.
                case FrameType.Ack when pending == null:
                    ForgetBefore(frame.Seq + 1);
                    break;
                case FrameType.Lost when pending == null:
                    Lose(frame.Index, frame.Seq);
                    break;
                case FrameType.Lost:
                    ReportLost(frame.Index, frame.Seq);
                    break;
            }
        }

        private void SwitchTo(Connection connection, Frame connected)
        {
            var (room, next, down) = Handshake.ReadConnected(connected);
            _ = Current?.LeaveAsync();
            (Current, pending, TokenRejected) = (connection, null, false);
            unasked = new HashSet<string>(tokens.Nodes);
            ForgetBefore(next);
            if (IsClosed) return;
            renumbered = Math.Max(seen, seenAtConnect) - Math.Min(seen, seenAtConnect) >= Stride;
            if (HasJoined && !renumbered && down > seen + 1) Miss(seen + 1, down);
            connection.SendFrom(0);
            written = Outbox.First + (ulong)Outbox.Messages.Count - 1;
            (state.Id, state.Node, state.Waiting) = (room, connection.Node, WaitReason.None); // the node reports a wait that continues
            SetStatus(RoomStatus.Connected, null);
        }

        private void Receive(ulong seq, Message message)
        {
            if (!message.Unreliable)
            {
                if (seq <= seen) return;
                if (seq > seen + 1) Miss(seen + 1, seq);
                seen = seq;
            }
            inbox.Add(new RoomEvent { Kind = EventKind.Message, Message = message });
        }

        /// <summary>Reports the messages from <c>from</c> to before <c>next</c> as missing, or a possible gap if there are none.</summary>
        private void Miss(ulong from, ulong next)
        {
            var known = renumbered && next <= seen + 1 && seen + 1 - next <= Stride;
            renumbered = false;
            if (known) return; // going back would deliver the next messages twice
            seen = Math.Max(next, 1) - 1;
            inbox.Add(new RoomEvent { Kind = EventKind.Gap, Range = from < next ? new MessageRange(from, next - 1) : default });
        }

        private void Lose(ulong from, ulong next)
        {
            ReportLost(from, next);
            ForgetBefore(next);
        }

        private void ReportLost(ulong from, ulong next) =>
            inbox.Add(new RoomEvent { Kind = EventKind.Lost, Range = new MessageRange(from, next - 1) });

        private void ForgetBefore(ulong seq)
        {
            Outbox.ForgetBefore(seq);
            if (closing && Outbox.Messages.Count == 0) Dispose();
        }

        private async Task RenewAsync()
        {
            byte[]? token = null;
            try
            {
                token = Encoding.UTF8.GetBytes(await tokens.RenewAsync(Ended).ConfigureAwait(false));
            }
            catch (Exception) // GetToken may throw anything
            {
                // The node ends the connection when the token expires, and the reconnect reports any failure.
            }
            lock (Lock)
            {
                renewing = false;
                if (token?.Length <= Handshake.MaxToken) Current?.Send(new Frame { Type = FrameType.Token, Payload = token });
            }
        }

        private async Task GiveUpAsync()
        {
            await Task.WhenAny(Task.Delay(CloseTime, Ended)).ConfigureAwait(false);
            lock (Lock) Dispose();
        }

        private void Finish(CloseReason reason)
        {
            if (IsClosed) return;
            (closing, state.Waiting) = (true, WaitReason.None);
            if (Outbox.Messages.Count > 0) ReportLost(Outbox.First, Outbox.First + (ulong)Outbox.Messages.Count);
            SetStatus(RoomStatus.Closed, reason);
            left.SetResult(Task.WhenAll(Current?.LeaveAsync() ?? Task.CompletedTask, pending?.LeaveAsync() ?? Task.CompletedTask));
            Current = pending = null;
            _ = Task.Run(ending.Cancel); // its callbacks must not run inside the lock
        }

        private void SetStatus(RoomStatus status, CloseReason? reason)
        {
            (state.Status, state.Reason) = (status, reason);
            inbox.Add(new RoomEvent { Kind = EventKind.State, State = state });
        }
    }
}
