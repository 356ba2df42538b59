// A player for examples/arena that chases the coin. It runs TrunklineClient without Unity.
//
//   mono bin/bot.exe [NODE-URL]

using System;
using System.Net.WebSockets;
using System.Text.RegularExpressions;
using System.Threading.Tasks;

static class Bot {
    const string App = "298754db2dbab6ec62605ceb0379eb7ee376580359449efe0caa3aa06cd56736"; // the app of `trunkline dev`

    // Null means a broken connection. docs/reference/close-codes.md explains the numbers.
    static readonly int?[] RetryableCodes = { null, 1001, 1011, 1012, 1013, 4001, 4409 };

    static void Main(string[] args) => Play(args.Length > 0 ? args[0] : "http://127.0.0.1:8080").GetAwaiter().GetResult();

    static async Task Play(string nodeUrl) {
        var token = await TrunklineClient.Login(nodeUrl, App, "C# bot");
        while (true) {
            using (var client = new TrunklineClient()) {
                try {
                    await client.Join(nodeUrl, App, "arena", token);
                    Console.WriteLine("Connected over WebSocket.");
                    await ChaseCoin(client);
                } catch (WebSocketException error) {
                    Console.Error.WriteLine(error.Message);
                    if (Array.IndexOf(RetryableCodes, client.CloseCode) < 0) Environment.Exit(1);
                }
            }
            await Task.Delay(1000);
        }
    }

    static async Task ChaseCoin(TrunklineClient client) {
        while (true) {
            var coin = Regex.Match(await client.Receive(), @"""coin"":\{""x"":(\d+),""y"":(\d+)");
            await client.Send(coin.Groups[1].Value + " " + coin.Groups[2].Value);
        }
    }
}
