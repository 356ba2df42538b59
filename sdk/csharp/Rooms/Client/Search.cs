#nullable enable
using System;
using System.Collections.Generic;
using System.Linq;

namespace Trunkline.Rooms
{
    /// <summary>
    /// One search for a match. It joins the room that the matchmaker offers, and keeps asking until an offer is final.
    /// sdk/js/rooms/page/search.js has the same rules, and explains the limits. Times are in milliseconds.
    /// </summary>
    internal sealed class Search
    {
        private const double Deadline = 60_000, Patience = 25_000, PollEvery = 400, Silence = 3000;
        private const double Admission = 5000, LastSeat = 20_000, StoreAdmission = 10_000;
        private const int MaxAttempts = 20, MaxRefusals = 3;

        private readonly Loop loop;
        private readonly string call;
        private readonly string[] party;
        private readonly Func<Link> openMatchmaker;
        private readonly Func<string, RoomHandle> join;
        private readonly Loop.Timer deadline, poll;
        private readonly List<string> skipped = new();
        private readonly HashSet<string> taken = new(); // each gets a second chance, because whoever took the seat may have canceled
        private string? retry; // such a room, until the matchmaker has been told of it
        private Link? matchmaker;
        private Visit? visit;
        private int attempts, refusals;
        private int outcomes; // of visits. An offer that was requested before the last one is outdated
        private double admission = Admission, askedAt, answeredAt;
        private bool isAsking;

        public Search(Loop loop, string call, string[] party, Func<Link> openMatchmaker, Func<string, RoomHandle> join)
        {
            (this.loop, this.call, this.party, this.openMatchmaker, this.join) = (loop, call, party, openMatchmaker, join);
            (deadline, poll, askedAt) = (new Loop.Timer(loop, TimeOut), new Loop.Timer(loop, Poll), loop.Now);
            Ask();
            deadline.Start(Deadline);
            poll.Start(PollEvery);
        }

        /// <summary>Its handlers must only post to the loop.</summary>
        public event Action? Ended;

        public bool HasEnded { get; private set; }

        public RoomHandle? Room => visit?.Room;

        public Exception? Error { get; private set; }

        public int Callers { get; set; }

        /// <summary>Leaves the matchmaker and any room.</summary>
        public void Cancel(Exception error)
        {
            if (HasEnded) return;
            Error = error;
            Leave();
            End();
        }

        private static JsonValue ListOf(IEnumerable<string> items) => Codecs.List(Codecs.Text).Write(items.ToArray());

        private void End()
        {
            HasEnded = true;
            if (visit != null) visit.Room.Link.Changed -= OnRoomChanged;
            deadline.Stop();
            poll.Stop();
            matchmaker?.Close();
            Ended?.Invoke();
        }

        private void TimeOut()
        {
            var hint = party.Length > 1 ? "; every member of a party must search, with the same key and list" : "";
            if (visit is { IsSeated: true }) End();
            else Cancel(new TimeoutException($"found no room within {Deadline / 1000} s{hint}"));
        }

        private void Poll()
        {
            poll.Start(PollEvery);
            // Its join may have started the game, and awaits a commit.
            if (visit is { FillsRoom: true } && visit.Room.Link.Waiting == WaitReason.SlowStore) visit.Since = loop.Now;
            if (visit is { IsSeated: true } && loop.Now - answeredAt > Silence)
            {
                End();
            }
            else if (visit is { IsSeated: false } && loop.Now - visit.Since >= AdmissionLimitOf(visit))
            {
                admission *= 2;
                OnRefusal(new TimeoutException("the offered room did not respond"));
            }
            else
            {
                Ask();
            }
        }

        private double AdmissionLimitOf(Visit visit) => visit.FillsRoom ? LastSeat : visit.HasAwaitedStore ? Math.Max(admission, StoreAdmission) : admission;

        private void Ask()
        {
            if (isAsking || HasEnded || visit is { NeedsRenewal: false }) return;
            var link = matchmaker ??= openMatchmaker();
            isAsking = true;
            WhenJoined(link, joinError => // so that even the first interval shows how slow the matchmaker is
            {
                var askedAfter = outcomes;
                if (joinError != null) OnAnswer(default, joinError, askedAfter);
                if (joinError != null || HasEnded) return;
                link.Call(call, call == "find" ? NextQuestion() : default, (offer, error) =>
                {
                    lock (loop) OnAnswer(offer, error, askedAfter);
                });
            });
        }

        private void WhenJoined(Link link, Action<Exception?> callback)
        {
            link.WhenJoined(error =>
            {
                lock (loop) callback(error);
            });
        }

        private JsonValue NextQuestion()
        {
            var progress = JsonValue.NewRecord();
            (progress["party"], progress["patience"], progress["interval"]) = (ListOf(party), Patience, Math.Round(loop.Now - askedAt));
            if (visit != null) (progress["room"], progress["isSeated"]) = (visit.Room.Id, visit.IsSeated);
            if (retry != null) progress["retry"] = retry;
            askedAt = loop.Now;

            var question = ListOf(retry == null ? skipped : skipped.Append(retry));
            question.Add(progress);
            return question;
        }

        /// <summary>After a transient error, the next poll asks again.</summary>
        private void OnAnswer(JsonValue offer, Exception? error, int askedAfter)
        {
            isAsking = false;
            if (HasEnded) return;
            if (error == null)
            {
                answeredAt = loop.Now;
                if (askedAfter == outcomes) Follow(offer);
                else Ask();
            }
            else if (matchmaker!.Error is RefusalException { Code: "deleted" }) // an idle matchmaker deletes itself, even while a client connects
            {
                matchmaker = null;
            }
            else if (error is not (RefusalException { Code: "rate-limited" } or CallException { Outcome: CallOutcome.Unknown }))
            {
                Cancel(error);
            }
        }

        private void Follow(JsonValue offer)
        {
            var isBare = offer.Kind == JsonKind.Text;
            var room = isBare ? offer : offer["room"];
            var id = room.IsNull ? null : room.AsText();
            retry = null;
            if (id != visit?.Room.Id)
            {
                Leave();
                if (id is { Length: > 0 }) Enter(id);
            }
            if (visit == null) return;
            (visit.IsFinal, visit.FillsRoom, visit.NeedsRenewal) = (isBare || offer["isFinal"] == true, isBare || offer["fillsRoom"] == true, !isBare);
            if (visit.IsFinal && visit.IsSeated) End();
        }

        private void Enter(string id)
        {
            var entered = visit = new Visit(join(id), loop.Now);
            entered.Room.Link.Changed += OnRoomChanged;
            WhenJoined(entered.Room.Link, error =>
            {
                if (visit != entered || HasEnded) return;
                if (error == null) OnSeated(entered);
                else OnRefusal(error);
            });
        }

        private void OnRoomChanged()
        {
            var (changed, link) = (visit!, visit!.Room.Link);
            changed.HasAwaitedStore |= link.Waiting is WaitReason.Loading or WaitReason.SlowStore;
            if (!link.IsClosed && link.Waiting is not (WaitReason.JoinFailed or WaitReason.ViewFailed)) return;

            var error = link.IsClosed ? link.Error : new CallException(CallOutcome.Failed, $"{link.Waiting}; see the backend's log");
            loop.PostLocked(() =>
            {
                if (visit != changed || HasEnded) return;
                if (error == null) Cancel(new OperationCanceledException("the room is closed")); // by the game
                else OnRefusal(error);
            });
        }

        private void OnSeated(Visit seated)
        {
            seated.IsSeated = true;
            outcomes++;
            if (seated.IsFinal) End();
            else Ask();
        }

        private void OnRefusal(Exception error)
        {
            var (id, isTaken) = (visit!.Room.Id, error is RefusalException { Code: "full" or "closed" or "deleted" or "not-found" });
            Leave();
            outcomes++;
            attempts++;
            if (!isTaken && error is not TimeoutException) refusals++;
            if (attempts >= MaxAttempts || refusals >= MaxRefusals) Cancel(error);
            else if (isTaken && taken.Add(id)) retry = id;
            else skipped.Add(id);
            Ask();
        }

        private void Leave()
        {
            if (visit is not { } left) return;
            visit = null;
            left.Room.Link.Changed -= OnRoomChanged;
            if (!left.WasOpen) left.Room.Link.Close();
        }

        /// <summary>A room that the search is joining or has joined.</summary>
        private sealed class Visit
        {
            public readonly RoomHandle Room;
            public double Since; // when its admission timeout started
            /// <summary>Whether the game had joined the room before the search, which must then leave the handle open.</summary>
            public readonly bool WasOpen;
            public bool IsSeated, IsFinal, FillsRoom, HasAwaitedStore;
            /// <summary>Whether the matchmaker expects further questions.</summary>
            public bool NeedsRenewal = true;

            public Visit(RoomHandle room, double now) => (Room, Since, WasOpen) = (room, now, room.Status != RoomStatus.Connecting);
        }
    }
}
