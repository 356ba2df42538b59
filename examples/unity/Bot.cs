// A player for examples/arena that chases the coin. It runs the C# client without Unity.
//
//   dotnet run --project examples/unity [NODE-URL]

using System;
using System.Text.RegularExpressions;
using System.Threading;
using Trunkline;

using var room = new Room(new RoomOptions
{
    Nodes = new[] { args.Length > 0 ? args[0] : "http://127.0.0.1:8080" },
    App = "298754db2dbab6ec62605ceb0379eb7ee376580359449efe0caa3aa06cd56736", // the app of `trunkline dev`
    Room = "arena",
    Nickname = "C# bot",
});
room.StatusChanged += (status, reason) => Console.WriteLine($"{status} {reason}");
room.MessageReceived += message =>
{
    var coin = Regex.Match(message.Text, @"""coin"":\{""x"":(\d+),""y"":(\d+)");
    if (coin.Success) room.Send($"{coin.Groups[1]} {coin.Groups[2]}");
};

while (room.Status != RoomStatus.Closed) // the game loop
{
    room.Poll();
    Thread.Sleep(16);
}
return 1;
