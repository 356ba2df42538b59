//go:build e2e

package cluster

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// faultScenario is one fault under load. README.md lists all of them, and explains the checks.
type faultScenario struct {
	name    string
	run     func(*rig)    // injects the fault, proves its effect and repairs it
	prepare func(*rig)    // if set, runs before the nodes start
	limit   time.Duration // longest wait of an affected client for an answer, if there is a target

	needs string // why the scenario cannot run in fake time, or empty
	short bool   // whether CI runs it with processes in one region
	world bool   // whether CI runs it with processes across the world

	runs, shortRuns int  // default number of runs in one cluster, if not 1
	once            bool // the fault cannot be repeated
	timed           bool // with processes, further runs follow until TRUNKLINE_SOAK_TIME has passed, if that is set

	keepsEpochs bool // no room may move
	mayGap      bool // a client may be away for so long that its backend ends the session
	mayAsk      bool // any node may ask its clients to move
	cloned      bool // two processes have one identity

	knownFinding string // for a saved seed, a part of the finding that has been explained and is no longer reported

	nonVoter                               bool // the cluster has a fourth node
	oneAddress                             bool // each backend and client is configured with one node
	javaScript                             bool // with processes, scriptBackend and one more client of each room use the JavaScript SDKs
	ticking                                bool // rooms tick on a slow store, and the backends are realTimeBackends
	tunnelsAtFollowers, clientsAtFollowers bool // they avoid the first leader, so that the victim is a follower
}

// The limits of I5, for voters in one region and the default flags.
const (
	bystanderLimit     = 500 * time.Millisecond
	drainLimit         = 500 * time.Millisecond
	reconnectLimit     = 1500 * time.Millisecond
	crashLimit         = time.Second + 600*time.Millisecond // the grace period comes first
	electionLimit      = 3 * time.Second
	silentOwnerLimit   = 3500 * time.Millisecond
	silentBackendLimit = 5500 * time.Millisecond
	partitionLimit     = 8500 * time.Millisecond
)

// What only processes have.
const (
	pauses      = "SIGSTOP"
	theKernel   = "mounts, time namespaces, the timers of TCP or the memory of a process"
	ownProcess  = "its own source of random numbers"
	lastRelease = "the binaries of the last release"
)

var scenarios = []faultScenario{
	{name: "F01_KilledBackendLosesNothing", run: killBackend, limit: crashLimit, short: true},
	{name: "F02_BackendKeepsItsRoomsThroughAShortPause", run: pauseBackendBriefly, limit: time.Second + bystanderLimit, keepsEpochs: true, needs: pauses},
	{name: "F03_PausedBackendLosesItsRooms", run: pauseBackendForLong, limit: silentBackendLimit, needs: pauses},
	{name: "F04_CommitOfAPausedBackendIsRejected", run: pauseBackendInACommit, limit: silentBackendLimit, short: true, world: true, needs: pauses},
	{name: "F05_RoomsOutliveTheirOwnerNode", run: killOwner, limit: reconnectLimit, keepsEpochs: true, tunnelsAtFollowers: true},
	{name: "F06_NodeKeepsItsLeaseThroughAShortPause", run: pauseOwnerBriefly, limit: silentOwnerLimit, keepsEpochs: true, tunnelsAtFollowers: true, short: true, needs: pauses},
	{name: "F06_BackendsLeaveAPausedNode", run: pauseOwnerForLong, limit: silentOwnerLimit, keepsEpochs: true, tunnelsAtFollowers: true, short: true, needs: pauses},
	{name: "F07_LeadersDieInARow", run: killLeader, limit: electionLimit + reconnectLimit, keepsEpochs: true, runs: 20},
	{name: "F08_LeaderWithoutVotersRenewsNoLease", run: cutLeaderFromVoters, limit: electionLimit + partitionLimit, nonVoter: true},
	{name: "F09_RoomsLeaveTheMinority", run: partitionFollower, limit: partitionLimit},
	{name: "F09_RoomsLeaveAMinorityWithTheLeader", run: partitionLeader, limit: electionLimit + partitionLimit},
	{name: "F10_ServiceResumesAfterAllLinksWereCut", run: cutAllLinks, mayGap: true},
	{name: "F11_NodeThatCannotSendLosesItsLease", run: cutOneWay(true), limit: partitionLimit, tunnelsAtFollowers: true},
	{name: "F11_NodeThatCannotReceiveLosesItsLease", run: cutOneWay(false), limit: partitionLimit, tunnelsAtFollowers: true},
	{name: "F12_FlappingLinksMoveFewRooms", run: flapLinks, runs: 2, needs: theKernel},
	{name: "F13_PacketLossExpiresNoLease", run: losePackets},
	{name: "F14_RemovedVoterRejoinsAsANewServer", run: removeIsolatedVoter, limit: partitionLimit},
	{name: "F15_OutdatedNonVoterReachesNoOldBackend", run: outdateNonVoter, nonVoter: true, once: true},
	{name: "F16_SlowSnapshotCausesNoElection", run: installSnapshotSlowly, keepsEpochs: true, once: true, needs: theKernel},
	{name: "F17_LeaderWithAHangingDiskIsReplaced", run: hangLeadersDisk},
	{name: "F17_LeaderExitsAfterADiskError", run: failLeadersDisk, limit: electionLimit + reconnectLimit},
	{name: "F17_SlowDiskExpiresNoLease", run: slowLeadersDisk, keepsEpochs: true},
	{name: "F18_LeaderWithAFullDiskIsReplaced", run: fillLeadersDisk, prepare: mountSmallDisk, once: true, short: true, needs: theKernel},
	{name: "F19_TunnelResetsMoveNoRoom", run: resetTunnel, limit: reconnectLimit, keepsEpochs: true, runs: 200},
	{name: "F20_ClonedBackendLosesNoStoredMessage", run: cloneBackend, cloned: true, needs: ownProcess},
	{name: "F21_NodeWithOtherClocksStopsInTime", run: partitionWithOtherClocks, prepare: offsetClocks, limit: partitionLimit, needs: theKernel},
	{name: "F22_StarvedNodesKeepTheirLeases", run: starveNodes, tunnelsAtFollowers: true, needs: pauses},
	{name: "F23_NodesDrainInTurn", run: drainNode, limit: drainLimit, keepsEpochs: true, runs: 3},
	{name: "F23_NodesStopInTurn", run: stopNode, limit: drainLimit, keepsEpochs: true, runs: 3},
	{name: "F23_BackendsDrainInTurn", run: drainBackend, limit: drainLimit, runs: 3},
	// F24 is TestUpgradeAndBackLosesNoMessage.
	{name: "F25_VoterRejoinsAtANewAddress", run: changeAddress, once: true},
	{name: "F26_AllNodesDieAtOnce", run: killAllNodes, mayGap: true, runs: 5},
	{name: "F27_RecoveredClusterContinuesWithHigherEpochs", run: recoverCluster, mayGap: true, once: true},
	{name: "F28_SlowPeersDelayNoOtherClient", run: stallPeers, keepsEpochs: true, once: true, needs: theKernel},
	{name: "F29_ClientsOutliveTheirNode", run: killClientNode, limit: reconnectLimit, keepsEpochs: true, clientsAtFollowers: true},
	{name: "F30_LinkAvoidsAPathThatDropsLargePackets", run: dropLargePackets, prepare: addClientAtEachNode, limit: partitionLimit, keepsEpochs: true},
	{name: "F31_FailoverWorksDuringAFlood", run: killOwnerDuringFlood, limit: reconnectLimit, keepsEpochs: true, tunnelsAtFollowers: true},
	{name: "F32_NodeWithADamagedLogFetchesTheTable", run: damageLog, limit: reconnectLimit, keepsEpochs: true, runs: 2},
	{name: "F33_RandomFaultsLoseNothing", run: injectAppFaults, prepare: addTallies, runs: 12, shortRuns: 5, mayGap: true, mayAsk: true, timed: true, javaScript: true, ticking: true, short: true},
	{name: "F34_SlowDisksPauseNoRoom", run: slowAllDisks, keepsEpochs: true, javaScript: true},
	{name: "F35_OnlyNodeOutlastsAStalledDisk", run: stallOnlyDisk, prepare: keepOneNode, keepsEpochs: true, javaScript: true},
	{name: "F36_LeaderOutlastsAStalledDisk", run: stallLeadersDisk, keepsEpochs: true, javaScript: true},
	// A busy CI machine takes most of the leader's short turns. One follower may then miss renewals that the other gets, and ask its
	// clients to move.
	{name: "F36_StarvedLeaderDelaysNoOtherRoom", run: starveLeader, runs: 2, mayAsk: testenv.Scale(true, false), javaScript: true, short: true, needs: pauses},
	{name: "F37_RoomsResumeWithTheQuorum", run: restoreQuorum, mayGap: true, javaScript: true},
	{name: "F38_BackendsLeaveAFollowerWithoutTheLeader", run: cutFollowerFromLeader, limit: departureLimit, keepsEpochs: true, javaScript: true, short: true},
	{name: "F39_ClientsLeaveANodeThatIsCutOff", run: cutOffClientsNode, limit: departureLimit, keepsEpochs: true, javaScript: true, short: true},
	{name: "F40_BackendsWithOneAddressOutliveALeavingNode", run: leaveNamedNode, limit: drainLimit, keepsEpochs: true, oneAddress: true, tunnelsAtFollowers: true, javaScript: true},
	{name: "F41_BackendsWithOneAddressOutliveTheirNode", run: killNamedNode, limit: reconnectLimit, keepsEpochs: true, oneAddress: true, tunnelsAtFollowers: true, javaScript: true, short: true},
	{name: "F42_ClientsLeaveASilentNode", run: pauseClientNode, prepare: enableTLS, limit: silentNodeLimit, keepsEpochs: true, oneAddress: true, clientsAtFollowers: true, javaScript: true, short: true, needs: pauses},
	{name: "F43_OnlyBackendKeepsItsRoomsThroughALongPause", run: pauseOnlyBackend, javaScript: true, short: true, needs: pauses},
	{name: "F44_BlockingMessageStopsFourBackendsAtMost", run: sendBlockingMessage, javaScript: true, short: true, needs: pauses},
	{name: "F45_ServingAppPlaysWithoutAQuorum", run: loseQuorum, limit: reconnectLimit, keepsEpochs: true, nonVoter: true, javaScript: true},
	{name: "F46_TwoCopiesOfARoomLoseNoStoredMessage", run: splitRoom, limit: partitionLimit, javaScript: true},
	{name: "F47_MixedReleasesLoseNothing", run: mixReleases, prepare: addLastRelease, runs: 12, mayGap: true, mayAsk: true, timed: true, javaScript: true, ticking: true, needs: lastRelease},
	{name: "F48_RollingUpgradeLosesNothing", run: upgradeNode, prepare: startAsLastRelease, keepsEpochs: true, runs: 3, shortRuns: 3, javaScript: true, world: true, needs: lastRelease},
}

// Rule 3.2: With a store, no acknowledged message is lost or applied twice, even with two copies.
//
// Rule 22.2: SDK backends, and Go and JavaScript clients, leave a node that has dropped out, if they reach another. No room
// moves, and no client has a gap.
//
// Rule 43.6: Rooms that tick on a slow store lose no acknowledged message under random faults, also with `saveEvery` and a
// short grace.
//
// Proves rule 3.3.
func TestScenarios(t *testing.T) {
	runWithProcesses(t, inOneRegion, func(spec faultScenario) bool { return spec.short })
}

// runWithProcesses runs the scenarios that TRUNKLINE_ALL_SCENARIOS selects, or else those of CI.
func runWithProcesses(t *testing.T, where layout, isInCI func(faultScenario) bool) {
	t.Parallel()
	isSelected := func(faultScenario) bool { return true }
	switch os.Getenv("TRUNKLINE_ALL_SCENARIOS") {
	case "":
		isSelected = isInCI
	case "processes":
		isSelected = func(spec faultScenario) bool { return spec.needs != "" }
	}
	for _, spec := range scenarios {
		if isSelected(spec) {
			t.Run(spec.name, func(t *testing.T) { runScenario(newScenario(t, where.nodesOf(spec), where.others...), spec, where) })
		}
	}
}

func TestEveryScenarioIsDocumented(t *testing.T) {
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, spec := range scenarios {
		if !strings.Contains(string(page), "`"+spec.name+"`") {
			t.Errorf("README.md does not list %s", spec.name)
		}
	}
}
