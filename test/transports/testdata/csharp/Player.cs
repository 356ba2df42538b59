using System;
using System.Linq;
using System.Threading.Tasks;

namespace Trunkline.Tests
{
    /// <summary>Drives one room for csharp_test.go, through the public API alone.</summary>
    internal sealed class Player : IDisposable
    {
        private readonly int thread = Environment.CurrentManagedThreadId;
        private readonly Action<string> print;
        private readonly Room room;
        private TaskCompletionSource<string>? wantedToken;
        private string? token;
        private Task? leaving;
        private bool paused;

        /// <summary>Takes the options as a URL's query.</summary>
        public Player(string query, Action<string> print)
        {
            this.print = print;
            var values = query.Split('&').Select(pair => pair.Split('=')).ToLookup(
                pair => pair[0], pair => Uri.UnescapeDataString(pair[1].Replace('+', ' ')));
            string? Get(string name) => values[name].FirstOrDefault();
            var nodes = values["node"].ToList();
            token = Get("token");
            if (Get("idToken") is { } idToken) token = new Login(nodes, Get("app")!).WithIdTokenAsync("unity", idToken).Result;
            room = new Room(new RoomOptions
            {
                Nodes = nodes, App = Get("app")!, Room = Get("room")!, Nickname = Get("nickname"), BackendVersion = Get("backendVersion"),
                Region = Get("region"), Token = token, GetToken = values.Contains("getToken") ? AskForToken : null, Renewable = values.Contains("renewable"),
            });
            room.MessageReceived += message => Report("message " + Convert.ToBase64String(message.Data));
            room.StatusChanged += (status, reason) => Report(status switch
            {
                RoomStatus.Connected => $"connected {nodes.IndexOf(room.Node!)}",
                RoomStatus.Closed => $"closed {reason}",
                _ => $"failed {reason}",
            });
            room.Moved += node => Report($"connected {nodes.IndexOf(node)}");
            room.WaitingChanged += reason => Report($"waiting-{reason}");
            room.Gap += _ => Report("gap");
            room.Lost += _ => Report("lost");
        }

        public void Run(string command, string argument)
        {
            if (room.Status == RoomStatus.Closed && command is "send" or "loose") return;
            switch (command)
            {
                case "send": room.Send(Convert.FromBase64String(argument)); break;
                case "loose": room.SendUnreliable(Convert.FromBase64String(argument)); break;
                case "token": wantedToken!.SetResult(argument); break;
                case "pause": paused = true; break;
                case "resume": paused = false; break;
                case "leave": leaving = room.CloseAsync(); break;
                case "dispose": Dispose(); break;
                default: throw new ArgumentException("unknown command " + command);
            }
        }

        /// <summary>Runs one frame of the game. Returns false once the player has left.</summary>
        public bool Update()
        {
            if (!paused) room.Poll();
            var latest = room.Token;
            if (latest != token) print("new-token");
            token = latest;
            if (leaving?.IsCompleted != true) return true;
            print("left");
            return false;
        }

        public void Dispose()
        {
            room.Dispose();
            leaving = Task.CompletedTask;
        }

        private Task<string> AskForToken()
        {
            Report("wants-token");
            wantedToken = new TaskCompletionSource<string>();
            return wantedToken.Task;
        }

        private void Report(string text)
        {
            if (Environment.CurrentManagedThreadId != thread) Environment.FailFast("an event was raised outside Poll");
            print(text);
        }
    }
}
