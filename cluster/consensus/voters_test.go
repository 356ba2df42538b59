package consensus

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// parsePeers parses a list of id:kind pairs, such as "a:V b:c!". The first peer is the leader. The kinds are:
//
//   - V: live voter
//   - D: dead voter
//   - C: caught-up non-voter
//   - N: lagging non-voter
//   - X: dead non-voter
//
// An uppercase kind puts the peer in region "eu", and a lowercase kind in "us". A longer ID such as "ap2" names the region
// instead. The suffix "!" marks a peer that is leaving.
func parsePeers(text string) (peers []Peer, leader string) {
	for _, f := range strings.Fields(text) {
		id, kind, _ := strings.Cut(f, ":")
		p := Peer{ID: id, Leaving: strings.HasSuffix(kind, "!")}
		k := kind[0]
		switch {
		case len(id) > 1:
			p.Region = strings.Trim(id[:2], "-")
		case k < 'a':
			p.Region = "eu"
		default:
			p.Region = "us"
		}
		switch k | 0x20 {
		case 'v':
			p.Voter, p.Live, p.CaughtUp = true, true, true
		case 'd':
			p.Voter = true
		case 'c':
			p.Live, p.CaughtUp = true, true
		case 'n':
			p.Live = true
		}
		peers = append(peers, p)
	}
	return peers, peers[0].ID
}

// Proves rules 23.1 and 23.7.
func TestPlannedVoters(t *testing.T) {
	for _, c := range []struct {
		what, peers string
		most        int
		want        string
	}{
		{"alone", "a:V", 5, ""},
		{"a second has no use for a vote", "a:V b:C", 5, ""},
		{"the third makes three voters", "a:V b:C c:C", 5, "+b +c"},
		{"not before both have caught up", "a:V b:C c:N", 5, ""},
		{"five", "a:V b:V c:V d:C e:C", 5, "+d +e"},
		{"three are enough", "a:V b:V c:V d:C e:C", 3, ""},
		{"an even limit is one less", "a:V b:V c:V d:C e:C", 4, ""},
		{"a limit of none is one", "a:V b:C c:C", 0, ""},
		{"no more than five", "a:V b:V c:V d:V e:V f:C g:C", 5, ""},
		{"seven where seven may be", "a:V b:V c:V d:V e:V f:C g:C", 7, "+f +g"},
		{"a fourth waits", "a:V b:V c:V d:C", 5, ""},
		{"preferred region first", "a:V b:c c:C d:C", 3, "+c +d"},
		{"elsewhere if the preferred region has too few", "a:V b:c c:C d:c", 3, "+c +b"},
		{"equal ones by id", "a:V d:c c:c b:c", 3, "+b +c"},
		{"a dead voter is replaced", "a:V b:D c:V d:C", 3, "+d -b"},
		{"from elsewhere too", "a:V b:D c:V d:c", 3, "+d -b"},
		{"by one that has caught up", "a:V b:D c:V d:N", 3, ""},
		{"not without another", "a:V b:D c:V", 3, ""},
		{"nor does the set shrink", "a:V b:D c:D d:V e:V", 5, ""},
		{"two dead of five, one after the other", "a:V b:D c:D d:V e:V f:C g:C", 5, "+f -c +g -b"},
		{"two dead of five, one to replace them", "a:V b:D c:D d:V e:V f:C", 5, "+f -c"},
		{"replaced first, then more", "a:V b:D c:V d:C e:C f:C", 5, "+d -b +e +f"},
		{"dead ones without a vote are ignored", "a:V b:X c:x", 5, ""},
		{"an even set is completed", "a:V b:V c:C", 3, "+c"},
		{"an even set does not shrink by itself", "a:V b:V", 3, ""},
		{"no majority: nothing can be done", "a:V b:D c:D d:C e:C", 3, ""},
		{"one leaves, another takes its place", "a:V b:V c:V! d:C", 3, "+d -c"},
		{"one of three leaves", "a:V b:V c:V!", 3, "-c -b"},
		{"one of five leaves", "a:V b:V c:V d:V e:V!", 5, "-e -d"},
		{"two of five leave", "a:V b:V c:V d:V! e:V!", 5, "-e -d"},
		{"one leaves that is dead already", "a:V b:V c:D!", 3, "-c -b"},
		{"one leaves while another is dead", "a:V b:D c:V!", 3, "-b -c"},
		{"one without a vote leaves", "a:V b:V c:V d:C!", 3, ""},
		{"a leave goes on after its first step", "a:V b:V c:C!", 3, "-b"},
		{"a leader that leaves keeps its vote until it has handed over", "a:V! b:V c:V d:C", 3, "+d"},
		{"a leaving replica gets no vote", "a:V b:C! c:C d:C", 3, "+c +d"},
		{"one vote moves to the preferred region", "a:V b:v c:V d:C", 3, "+d -b"},
		{"two votes move to the preferred region", "a:V b:v c:v d:C e:C", 3, "+d -c +e -b"},
		{"the leader stays though it is elsewhere", "a:v b:V c:V d:C", 3, ""},
		{"votes stay in the preferred region", "a:V b:V c:V d:c", 3, ""},
		{"three regions", "eu1:V eu2:C us1:C ap1:C", 5, "+ap1 +us1"},
		{"five voters in three regions", "eu1:V eu2:C eu3:C us1:C us2:C ap1:C ap2:C", 5, "+ap1 +us1 +eu2 +ap2"},
		{"a third region comes", "eu1:V eu2:V eu3:V us1:C ap1:C", 3, "+ap1 -eu3 +us1 -eu2"},
		{"not before it has caught up", "eu1:V eu2:V eu3:V us1:N ap1:N", 3, ""},
		{"too few nodes elsewhere for five voters", "eu1:V eu2:V eu3:V eu4:V eu5:V us1:C ap1:C", 5, "+ap1 -eu5 +us1 -eu4 -eu3 -eu2"},
		{"a dead voter is replaced where the fewest vote", "eu1:V eu2:V us1:V us2:V ap1:D eu3:C ap2:C", 5, "+ap2 -ap1"},
		{"a region has no other node", "eu1:V eu2:V us1:V us2:D ap1:V eu3:C", 5, "-us2 -eu2"},
		{"it has one again", "eu1:V eu2:C us1:V us2:C ap1:V eu3:C", 5, "+eu2 +us2"},
		{"a region is lost", "us1:V eu1:D eu2:D us2:V ap1:V us3:C ap2:C ap3:C", 5, "+ap2 -eu2 +ap3 -eu1"},
		{"a region is lost, and no node is left to replace it", "us1:V eu1:D ap1:V", 5, ""},
		{"it comes back", "us1:V us2:V ap1:V ap2:V ap3:V eu1:C eu2:C", 5, "+eu1 -ap3"},
		{"the voters of a region are a minority", "eu1:V eu2:V us1:V ap1:C", 3, "+ap1 -eu2"},
		{"no region is preferred after that", "us1:V us2:V ap1:V ap2:V eu1:V eu2:C", 5, ""},
		{"one voter is not spread", "eu1:V us1:C ap1:C", 1, ""},
		{"a region of unknown name is none", "eu1:V eu2:V eu3:V us1:C --1:N", 3, ""},
	} {
		peers, leader := parsePeers(c.peers)
		if got := formatChanges(PlanVoters(peers, leader, "eu", c.most)); got != c.want {
			t.Errorf("%s: of %q, at most %d: %q, want %q", c.what, c.peers, c.most, got, c.want)
		}
	}
}

func checkSurvivesRegionLoss(t *testing.T, text, steps string, peers []Peer) {
	t.Helper()
	voters := map[string]int{}
	all := 0
	for _, p := range peers {
		if p.Voter {
			voters[p.Region]++
			all++
		}
	}
	for region, n := range voters {
		if all-n < all/2+1 {
			t.Fatalf("%q: %s leaves %d of %d voters in region %s", text, steps, n, all, region)
		}
	}
}

func formatChanges(changes []Change) string {
	var out []string
	for _, c := range changes {
		out = append(out, map[bool]string{true: "+", false: "-"}[c.Promote]+c.ID)
	}
	return strings.Join(out, " ")
}

// Rule 23.7: Voters are chosen and replaced automatically. They are the largest odd number of live nodes up to `--max-voters`.
//
// For random inputs, every step keeps a live majority and the leader's vote. The plan is independent of the input order, and
// planning again afterwards yields no further steps. The number of voters drops only if a replica leaves or the votes are
// spread over regions.
func TestPlanIsSafeStepByStep(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		text, regions := "eua:V", []string{"eu", "us", "ap", "sa"}[:1+rng.IntN(4)]
		for i := range rng.IntN(12) {
			text += fmt.Sprintf(" %s%c:%c", regions[rng.IntN(len(regions))], 'b'+i, "VVDCCNX"[rng.IntN(7)])
			if rng.IntN(8) == 0 {
				text += "!"
			}
		}
		peers, leader := parsePeers(text)
		most := rng.IntN(8)
		changes := PlanVoters(peers, leader, "eu", most)
		shuffled := slices.Clone(peers)
		rng.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
		if again := PlanVoters(shuffled, leader, "eu", most); !slices.Equal(again, changes) {
			t.Fatalf("%q: %s, and in another order %s", text, formatChanges(changes), formatChanges(again))
		}
		staying := func() (n int) {
			for _, p := range peers {
				if p.Voter && !p.Leaving {
					n++
				}
			}
			return n
		}
		before, leaves := staying(), strings.Contains(text, "!")
		for k, c := range changes {
			i := slices.IndexFunc(peers, func(p Peer) bool { return p.ID == c.ID })
			if peers[i].Voter == c.Promote || c.ID == leader {
				t.Fatalf("%q: step %d of %s", text, k, formatChanges(changes))
			}
			if c.Promote && (!peers[i].Live || !peers[i].CaughtUp || peers[i].Leaving) {
				t.Fatalf("%q: step %d of %s promotes an ineligible replica", text, k, formatChanges(changes))
			}
			peers[i].Voter = c.Promote
			all, live := 0, 0
			for _, p := range peers {
				if p.Voter {
					if all++; p.Live {
						live++
					}
				}
			}
			if live < all/2+1 {
				t.Fatalf("%q: step %d of %s leaves %d of %d voters alive", text, k, formatChanges(changes), live, all)
			}
		}
		live := map[string]int{}
		for _, p := range peers {
			if p.Live && !p.Leaving {
				live[p.Region]++
			}
		}
		spread := len(live) >= 3 && most >= 3
		if after := staying(); after < before && !leaves && (!spread || after < 3) {
			t.Fatalf("%q: %s leaves %d voters of %d", text, formatChanges(changes), after, before)
		}
		if spread && !leaves && !strings.ContainsAny(text, "DN") {
			checkSurvivesRegionLoss(t, text, formatChanges(changes), peers)
		}
		if more := PlanVoters(peers, leader, "eu", most); len(more) > 0 {
			t.Fatalf("%q: %s, and then %s", text, formatChanges(changes), formatChanges(more))
		}
	}
}
