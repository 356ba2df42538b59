#nullable enable
using System;
using System.Collections.Generic;
using System.Net.WebSockets;
using System.Threading;
using System.Threading.Tasks;

namespace Trunkline
{
    /// <summary>A WebSocket to a node, with a queue of frames to write. Only <see cref="ReadAsync"/> needs a single caller.</summary>
    internal sealed class NodeSocket : IDisposable
    {
        private const int OpenTime = 5000;
        private const int CloseTime = 1000;

        private readonly ClientWebSocket socket = new();
        private readonly Queue<Frame> queue = new();
        private readonly byte[] buffer = new byte[Frame.MaxSize];
        private Task? writer; // null while there is nothing to write
        private long queuedBytes;

        /// <summary>The number of frames that wait to be written, and the bytes of their payloads.</summary>
        public (int Frames, long Bytes) Backlog
        {
            get { lock (queue) return (queue.Count, queuedBytes); }
        }

        public async Task OpenAsync(string node, string app, CancellationToken cancel)
        {
            socket.Options.AddSubProtocol("trunkline.v1");
            socket.Options.KeepAliveInterval = TimeSpan.Zero; // the protocol has its own heartbeats
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
            limit.CancelAfter(OpenTime);
            var opening = socket.ConnectAsync(new Uri($"ws{node.Remove(0, "http".Length)}/connect/{app}"), limit.Token);
            await opening.WithCancellation(limit.Token).ConfigureAwait(false); // Mono ignores the token during the TLS handshake
        }

        /// <summary>Queues a frame. The payload of a Data frame may be a message of any size.</summary>
        public void Write(Frame frame)
        {
            lock (queue)
            {
                queue.Enqueue(frame);
                queuedBytes += frame.Payload.Length;
                writer ??= Task.Run(WriteQueueAsync);
            }
        }

        /// <summary>Removes the reliable messages from <c>seq</c> on that have not begun to be written.</summary>
        public void Withdraw(ulong seq)
        {
            lock (queue)
            {
                for (var left = queue.Count; left > 0; left--)
                {
                    var frame = queue.Dequeue();
                    if (frame is { Type: FrameType.Data, Flags: FrameFlags.None } && frame.Seq >= seq) queuedBytes -= frame.Payload.Length;
                    else queue.Enqueue(frame);
                }
            }
        }

        /// <summary>Reads more bytes. Returns null, or the node's reason once it has closed the WebSocket.</summary>
        public async ValueTask<CloseReason?> ReadAsync(FrameReader into)
        {
            var result = await socket.ReceiveAsync(into.Free(), CancellationToken.None).ConfigureAwait(false);
            if (result.MessageType == WebSocketMessageType.Close)
            {
                var text = socket.CloseStatusDescription;
                // .NET reports a close frame without a code as 1000. Only the node's own Close frame ends a session normally.
                var code = socket.CloseStatus is null or WebSocketCloseStatus.NormalClosure ? CloseReason.Broken : (int)socket.CloseStatus;
                return new CloseReason(code, string.IsNullOrEmpty(text) ? CloseReason.BrokenText : text);
            }
            into.Advance(result.Count);
            return null;
        }

        /// <summary>Closes the socket once the queue is written and the node has closed its side, or else after a second.</summary>
        public async Task CloseAsync(Task reading)
        {
            Task writing;
            lock (queue) writing = writer ?? Task.CompletedTask;
            await Task.WhenAny(Task.WhenAll(writing, reading), Task.Delay(CloseTime)).ConfigureAwait(false);
            Dispose();
        }

        public void Dispose() => socket.Dispose();

        private async Task WriteQueueAsync()
        {
            try
            {
                while (TryTake(out var frame))
                {
                    var rest = frame.Payload;
                    frame.Size = frame.Type == FrameType.Data ? (uint)rest.Length : frame.Size;
                    for (; rest.Length > Frame.MaxFragment; rest = rest.Slice(Frame.MaxFragment), frame.Flags = FrameFlags.Continues)
                    {
                        frame.Flags |= FrameFlags.More;
                        await SendAsync(frame, rest.Slice(0, Frame.MaxFragment)).ConfigureAwait(false);
                    }
                    await SendAsync(frame, rest).ConfigureAwait(false);
                }
            }
            catch (Exception) // the types differ by runtime
            {
                // The reader gets the error too, after any Close frame that explains it. `writer` stays set, so nothing more is written.
            }
        }

        private bool TryTake(out Frame frame)
        {
            lock (queue)
            {
                var taken = queue.TryDequeue(out frame);
                if (taken) queuedBytes -= frame.Payload.Length;
                else writer = null;
                return taken;
            }
        }

        private ValueTask SendAsync(Frame frame, ReadOnlyMemory<byte> payload)
        {
            var hello = frame.Type == FrameType.Connect ? Handshake.Hello : Array.Empty<byte>(); // both share the first WebSocket message
            hello.CopyTo(buffer, 0);
            frame.Payload = payload;
            var length = hello.Length + frame.Encode(buffer.AsSpan(hello.Length));
            return socket.SendAsync(new ReadOnlyMemory<byte>(buffer, 0, length), WebSocketMessageType.Binary, true, CancellationToken.None);
        }
    }
}
