using System;
using System.Threading;
using System.Threading.Tasks;

namespace Trunkline.Rooms.Tests
{
    internal static class SearchTests
    {
        public static void ASearchTimesOutButNotWhileSuspended()
        {
            var (game, search, matchmaker) = Start();
            game.Suspend(3_600_000);
            game.Run(58_900);
            Check.That(!search.IsCompleted, "the search goes on");
            game.Run(200);
            Check.That(search.Exception?.InnerException is TimeoutException && matchmaker.Link.IsClosing, "the search times out, and leaves");
        }

        public static void AnUnresponsiveRoomIsSkippedAndTheNextGetsMoreTime()
        {
            var (game, _, matchmaker) = Start();
            foreach (var (id, limit) in new[] { ("a", 5000), ("b", 10_000) })
            {
                matchmaker.Reply($"'value':{{'room':'{id}'}}");
                game.Run(limit - 10);
                Check.That(!game["table:" + id].Link.IsClosed, "the search waits");
                game.Run(410);
                Check.That(game["table:" + id].Link.IsClosed, "the search leaves");
                matchmaker.Reply($"'value':{{'room':'{id}'}}"); // to a question from before
                Check.That(matchmaker.Last["input"].ToString().Contains($"\"{id}\",{{", StringComparison.Ordinal), "the next question skips the room");
            }
        }

        public static void UnresponsiveRoomsDoNotEndASearch()
        {
            var (game, search, matchmaker) = Start();
            foreach (var (id, limit) in new[] { ("a", 5000), ("b", 10_000), ("c", 20_000) })
            {
                matchmaker.Reply($"'value':{{'room':'{id}'}}");
                game.Run(limit + 400);
                Check.That(game["table:" + id].Link.IsClosed, "the search leaves");
                matchmaker.Reply($"'value':{{'room':'{id}'}}"); // to a question from before
            }
            Check.That(!search.IsCompleted, "the search goes on");
        }

        public static void TheLastSeatIsKeptWhileItsRoomWaitsForACommit()
        {
            var (game, _, matchmaker) = Start();
            matchmaker.Reply("'value':{'room':'a','fillsRoom':true}");
            var link = game["table:a"].Link;
            link.NoteConnection(true, WaitReason.SlowStore, null);
            game.Run(30_000);
            Check.That(!link.IsClosed, "the search waits");
            link.NoteConnection(true, WaitReason.None, null);
            game.Run(20_400);
            Check.That(link.IsClosed, "the search leaves");
        }

        public static void ASeatIsKeptIfTheMatchmakerIsUnresponsive()
        {
            var (game, search, matchmaker) = Start();
            matchmaker.Reply("'value':{'room':'a'}");
            game["table:a"].Admit();
            Check.Equal((matchmaker.Last["input"][0]["room"], matchmaker.Last["input"][0]["isSeated"]), ("a", true));
            game.Run(3000);
            Check.That(!search.IsCompleted, "the search waits for a final offer");
            game.Run(400);
            Check.That(search.IsCompleted && search.Result.Id == "a", "the player keeps the seat");
        }

        public static void AFullRoomGetsASecondChance()
        {
            var (game, search, matchmaker) = Start();
            foreach (var retry in new JsonValue[] { "a", default })
            {
                matchmaker.Reply("'value':{'room':'a','isFinal':true}");
                game["table:a"].Refuse("full");
                Check.Equal((matchmaker.Last["input"][0], matchmaker.Last["input"][1]["retry"]), ("a", retry));
            }
            matchmaker.Reply("'value':'b'");
            game["table:b"].Admit();
            Check.That(search.IsCompleted && search.Result.Id == "b", "a bare offer is final");
        }

        public static void TheThirdRefusalEndsASearch()
        {
            var (game, search, matchmaker) = Start();
            foreach (var id in new[] { "a", "b", "c" })
            {
                Check.That(!search.IsCompleted, "the search goes on");
                matchmaker.Reply($"'value':{{'room':'{id}'}}");
                game["table:" + id].Refuse("banned");
            }
            Check.That(search.Exception?.InnerException is RefusalException { Code: "banned" }, "the search fails with the refusal");
        }

        public static void ASearchOutlivesARateLimitAndADeletedMatchmaker()
        {
            var (game, search, first) = Start();
            first.Reply("'refused':'rate-limited'");
            game.Run(400);
            first.Deliver("{'deleted':true}");
            game.Run(400);
            game["table-match"].Admit();
            game["table-match"].Reply("'value':'a'");
            game["table:a"].Admit();
            Check.That(game["table-match"] != first && search.IsCompletedSuccessfully, "the next matchmaker finds a room");
        }

        public static void ASharedSearchEndsWithItsLastCaller()
        {
            using CancellationTokenSource first = new(), second = new();
            var (game, search, matchmaker) = Start(first.Token);
            var twin = game.Table.Match(cancel: second.Token);
            matchmaker.Reply("'value':{'room':'a'}");
            game["table:a"].Admit();

            first.Cancel();
            game.Run();
            Check.That(search.IsCanceled && !twin.IsCompleted && !game["table:a"].Link.IsClosing, "the other caller keeps the seat");
            second.Cancel();
            game.Run();
            Check.That(twin.IsCanceled && game["table:a"].Link.IsClosed && matchmaker.Link.IsClosing, "the search leaves everything");
        }

        public static void AnInvalidKeyThrows()
        {
            foreach (var key in new[] { "a:b", "é", "a\n", new string('a', 21) }) Check.Throws<ArgumentException>(() => new FakeGame().Table.Match(key));
        }

        /// <summary>Returns a search that awaits its first offer.</summary>
        private static (FakeGame, Task<FakeGame.TableRoom>, FakeChannel) Start(CancellationToken cancel = default)
        {
            var game = new FakeGame();
            var search = game.Table.Match(cancel: cancel);
            game["table-match"].Admit();
            return (game, search, game["table-match"]);
        }
    }
}
