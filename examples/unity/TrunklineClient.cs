using System;
using System.IO;
using System.Net;
using System.Net.WebSockets;
using System.Text;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;

// One connection to a room. Await each Send before the next Send, and each Receive before the next Receive.
public sealed class TrunklineClient : IDisposable {
    readonly ClientWebSocket socket = new ClientWebSocket();
    readonly byte[] buffer = new byte[16 * 1024];

    // Returns the token of a new user. Keep the token to rejoin as the same user.
    public static async Task<string> Login(string nodeUrl, string app, string nickname) {
        using (var http = new WebClient { Encoding = Encoding.UTF8 }) {
            http.Headers["Content-Type"] = "application/json";
            var request = "{\"nickname\":" + JsonString(nickname) + "}";
            var response = await http.UploadStringTaskAsync($"{nodeUrl}/{app}/login/nickname", request);
            return Regex.Match(response, "\"token\":\\s*\"([^\"]+)\"").Groups[1].Value;
        }
    }

    // A name of up to 12 lowercase letters, such as "lobby", is also a room ID.
    public async Task Join(string nodeUrl, string app, string roomId, string token) {
        var url = Regex.Replace(nodeUrl, "^http", "ws") + "/connect/" + app;
        await socket.ConnectAsync(new Uri(url), CancellationToken.None);
        await Send("{\"stateId\":" + JsonString(roomId) + ",\"token\":" + JsonString(token) + "}");
        await Receive(); // the node confirms the join with an empty message
    }

    public Task Send(string text) {
        var bytes = new ArraySegment<byte>(Encoding.UTF8.GetBytes(text));
        return socket.SendAsync(bytes, WebSocketMessageType.Binary, true, CancellationToken.None);
    }

    // Call Receive in a loop, because the socket only answers the node's pings during a Receive.
    public async Task<string> Receive() {
        var message = new MemoryStream();
        while (true) {
            var part = await socket.ReceiveAsync(new ArraySegment<byte>(buffer), CancellationToken.None);
            if (part.MessageType == WebSocketMessageType.Close) {
                throw new WebSocketException($"receive: closed with code {CloseCode}: {part.CloseStatusDescription}");
            }
            message.Write(buffer, 0, part.Count);
            if (part.EndOfMessage) return Encoding.UTF8.GetString(message.ToArray());
        }
    }

    // The node's close code, or null if the node has sent none. See docs/reference/close-codes.md.
    public int? CloseCode => (int?)socket.CloseStatus;

    public void Dispose() => socket.Dispose();

    static string JsonString(string text) {
        var escaped = Regex.Replace(text, @"[""\\\x00-\x1f]", match => "\\u" + ((int)match.Value[0]).ToString("x4"));
        return "\"" + escaped + "\"";
    }
}
