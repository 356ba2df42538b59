using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;

namespace Trunkline.Tests
{
    /// <summary>
    /// With the folder wire/testdata as its argument, the program runs the unit tests. Without, it hosts any number of players in
    /// one game loop. Each line of its input is then a player's ID and a command, and each line of its output an ID and an event.
    /// </summary>
    internal static class Program
    {
        private static void Main(string[] args)
        {
            if (args.Length == 0)
            {
                HostPlayers();
                return;
            }
            CodecTests.Run(args[0]);
            SessionTests.Run();
            LoginTests.Run();
        }

        private static void HostPlayers()
        {
            using var commands = new BlockingCollection<string>();
            using var output = new StreamWriter(Console.OpenStandardOutput());
            new Thread(() => ReadLines(commands)) { IsBackground = true }.Start();
            var players = new Dictionary<string, Player>();
            while (!commands.IsCompleted)
            {
                for (var wait = players.Count > 0 ? 16 : 1000; commands.TryTake(out var line, wait); wait = 0)
                {
                    var words = line.Split(' ', 3);
                    if (words[1] == "open") players[words[0]] = new Player(words[2], text => output.WriteLine(words[0] + " " + text));
                    else if (players.TryGetValue(words[0], out var player)) player.Run(words[1], words.ElementAtOrDefault(2) ?? "");
                }
                foreach (var (id, player) in players.ToArray())
                {
                    if (!player.Update()) players.Remove(id);
                }
                output.Flush();
            }
        }

        private static void ReadLines(BlockingCollection<string> lines)
        {
            using var input = new StreamReader(Console.OpenStandardInput());
            while (input.ReadLine() is { } line) lines.Add(line);
            lines.CompleteAdding();
        }
    }
}
