#nullable enable
using System;
using System.Security.Cryptography;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Trunkline
{
    /// <summary>Connects a <see cref="Session"/> to one node after another, with backoff, until the session ends.</summary>
    internal sealed class Dialer
    {
        private readonly Session session;
        private readonly Login login;
        private readonly Tokens tokens;
        private readonly CancellationToken ended;
        private int tries; // attempts since the last stable connection

        public Dialer(Session session, Login login, Tokens tokens, CancellationToken ended) =>
            (this.session, this.login, this.tokens, this.ended) = (session, login, tokens, ended);

        public async Task RunAsync()
        {
            var count = login.Nodes.Length;
            for (var turn = 0; ;)
            {
                tries++;
                var then = await ConnectAsync(login.Nodes[turn]).ConfigureAwait(false);
                lock (session.Lock)
                {
                    if (session.IsClosed) return;
                }
                if (then != Reconnect.Now) turn = (turn + 1) % count;
                if (then == Reconnect.Later) tries = (tries + count - 1) / count * count; // as if all nodes had been tried
                if (tries % count == 0) await Task.WhenAny(Task.Delay(Backoff(tries / count), ended)).ConfigureAwait(false);
            }
        }

        /// <summary>The pause after some passes through the nodes. Jitter spreads out the reconnects after a node fails.</summary>
        private static int Backoff(int passes)
        {
            var most = passes == 0 ? 100 : Math.Min(5000, 250 << Math.Min(passes, 5));
            return RandomNumberGenerator.GetInt32(most / 2, most);
        }

        /// <summary>Connects to a node, and returns when the session needs another connection.</summary>
        private async Task<Reconnect> ConnectAsync(string node)
        {
            string token;
            try
            {
                token = await GetTokenAsync().ConfigureAwait(false);
            }
            catch (LoginException error) when (error.Code == "banned")
            {
                return Fail(new CloseReason(CloseReason.Banned, error.Message));
            }
            catch (LoginException error) when (error.Code == "login_disabled")
            {
                // A client that has joined waits for its login method to return.
                lock (session.Lock) return Fail(new CloseReason(session.HasJoined ? CloseReason.Broken : CloseReason.BadToken, error.Message));
            }
            catch (Exception error) // GetToken may throw anything
            {
                return Fail(CloseReason.OfHttpStatus((error as LoginException)?.Status ?? 0, "Cannot get a token: " + error.Message));
            }
            if (Encoding.UTF8.GetByteCount(token) is var size and > Handshake.MaxToken)
            {
                return Fail(new CloseReason(CloseReason.BadToken, $"The token has {size} bytes, and the limit is {Handshake.MaxToken}"));
            }

            var socket = new NodeSocket();
            try
            {
                await socket.OpenAsync(node, login.App, ended).ConfigureAwait(false);
            }
            catch (Exception error) // the types differ by runtime
            {
                socket.Dispose();
                var text = error is OperationCanceledException ? $"{node} cannot be reached: it does not answer" : Login.Explain(node, error);
                return Fail(new CloseReason(CloseReason.Broken, text));
            }
            Connection connection;
            lock (session.Lock) connection = session.Join(socket, node, token);
            var then = await connection.Next.ConfigureAwait(false);
            if (connection.WasStable) tries = 0;
            return then;
        }

        private async Task<string> GetTokenAsync()
        {
            lock (session.Lock)
            {
                if (!session.TokenRejected && tokens.Current is { } current) return current;
            }
            if (await tokens.TryKeepGuestAsync(ended).ConfigureAwait(false)) return tokens.Current!;
            var token = await tokens.ReplaceAsync(ended).ConfigureAwait(false);
            lock (session.Lock)
            {
                if (tokens.LogsIn) session.BecomeNewUser();
            }
            return token;
        }

        private Reconnect Fail(CloseReason reason)
        {
            lock (session.Lock) return session.HandleEnd(null, reason);
        }
    }
}
