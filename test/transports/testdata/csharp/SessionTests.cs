using System;
using System.Collections.Generic;

namespace Trunkline.Tests
{
    /// <summary>Tests what needs no connection.</summary>
    internal static class SessionTests
    {
        public static void Run()
        {
            DuplicatesAreDroppedAndGapsReported();
            LostMessagesAreReportedAndNotResent();
            MessagesThatTheEndDropsAreReported();
            NoMessageIsSentAsAnotherUser();
            UnacknowledgedMessagesAreBounded();
            UnpolledMessagesBecomeOneGap();
            BadOptionsAreRejected();
        }

        private static void DuplicatesAreDroppedAndGapsReported()
        {
            var inbox = new Inbox(1 << 20);
            using var session = NewSession(inbox);
            void Receive(byte seq) => session.Handle(null!, new Frame { Type = FrameType.Data, Seq = seq }, new[] { seq });
            Array.ForEach(new byte[] { 1, 2, 2, 1, 5 }, Receive);
            session.Handle(null!, new Frame { Type = FrameType.Gap, Seq = 1, Index = 1 }, null); // another backend counts from 1
            Receive(1);
            Check.Equal(Drain(inbox), "1, 2, Gap 3-4, 5, Gap 0-0, 1");
        }

        private static void LostMessagesAreReportedAndNotResent()
        {
            var inbox = new Inbox(1 << 20);
            using var session = NewSession(inbox);
            for (var seq = 1UL; seq <= 4; seq++) Check.Equal(session.Send(new byte[10]), seq);
            session.Handle(null!, new Frame { Type = FrameType.Lost, Index = 2, Seq = 4 }, null);
            Check.Equal((Drain(inbox), session.Outbox.First, session.Outbox.Bytes), ("Lost 2-3", 4UL, 10L));
        }

        private static void MessagesThatTheEndDropsAreReported()
        {
            var inbox = new Inbox(1 << 20);
            var session = NewSession(inbox);
            for (var i = 0; i < 3; i++) session.Send(new byte[1]);
            session.Handle(null!, new Frame { Type = FrameType.Ack, Seq = 1 }, null);
            session.Dispose();
            session.Send(new byte[1]); // a game learns of the end only when it polls
            Check.Equal(Drain(inbox), "Lost 2-3, State 0-0, Lost 4-4");
        }

        private static void NoMessageIsSentAsAnotherUser()
        {
            var inbox = new Inbox(1 << 20);
            using var session = NewSession(inbox);
            foreach (var user in new[] { "ann", "", "ann", "bob" })
            {
                session.SetUser(user);
                session.Send(new byte[1]);
            }
            Check.Equal((Drain(inbox), session.Outbox.First), ("Lost 1-3", 4UL));
        }

        private static void UnacknowledgedMessagesAreBounded()
        {
            var outbox = new Outbox(1000);
            outbox.Add(new byte[2000]); // a single message may exceed the limit
            Check.Throws<InvalidOperationException>(() => outbox.Add(new byte[1]));
            outbox.ForgetBefore(2);
            Check.Equal(outbox.Add(new byte[1]).Seq, 2UL);
        }

        private static void UnpolledMessagesBecomeOneGap()
        {
            var inbox = new Inbox(10_000);
            inbox.Add(new RoomEvent { Kind = EventKind.Lost, Range = new MessageRange(1, 2) });
            for (byte i = 1; i <= 100; i++)
            {
                var data = new byte[20_000];
                data[0] = i;
                inbox.Add(new RoomEvent { Kind = EventKind.State });
                inbox.Add(new RoomEvent { Kind = EventKind.Message, Message = new Message(data, false) });
            }
            Check.Equal(Drain(inbox), "Lost 1-2, State 0-0, Gap 0-0, State 0-0, 100");
        }

        private static void BadOptionsAreRejected()
        {
            foreach (var spoil in new Action<RoomOptions>[]
            {
                options => options.Nodes = Array.Empty<string>(),
                options => options.Nodes = new[] { "ws" + options.Nodes[0] },
                options => options.App = new string('g', 64),
                options => options.App = "a",
                options => options.Room = "",
                options => options.Room = new string('é', 33),
                options => options.Version = new string('1', 65),
                options => options.MaxUnpolled = 0,
            })
            {
                var options = NewOptions();
                spoil(options);
                Check.Throws<ArgumentException>(() => new Room(options).Dispose());
            }
        }

        // Nothing connects with these options: a session has no dialer, and a room never gets its token.
        private static RoomOptions NewOptions() => new()
        {
            Nodes = new[] { "http://node.invalid" }, App = new string('a', 64), Room = "lobby", GetToken = () => throw new NotSupportedException(),
        };

        private static Session NewSession(Inbox inbox)
        {
            var options = NewOptions();
            return new Session(options, inbox, new Tokens(options, new Login(options.Nodes, options.App), inbox));
        }

        private static string Drain(Inbox inbox)
        {
            var events = new List<string>();
            while (inbox.TryTake(out var e)) events.Add(e.Kind == EventKind.Message ? $"{e.Message.Data[0]}" : $"{e.Kind} {e.Range.From}-{e.Range.To}");
            return string.Join(", ", events);
        }
    }
}
