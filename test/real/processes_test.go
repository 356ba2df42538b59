//go:build e2e

package real

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// roomProgram is a server that has one world, and its client.
type roomProgram struct {
	name       string // starts its row in docs/build/processes.md
	executable string
	extraArgs  []string
	enter      func(*testing.T, *player)
}

// Two rooms fill the first agent, and a third gets the second. The test does not run beside the suite's others, because
// Jupyter's starts would take their processor time.
//
// Proves rules processes.1 and processes.3.
func TestEachRoomHasItsOwnProcess(t *testing.T) {
	for _, program := range []roomProgram{
		{name: "Godot", executable: "godot3-server", enter: enterGodot},
		{name: "Jupyter", executable: "jupyter-server", extraArgs: []string{"--allow-root"}, enter: enterJupyter},
	} {
		t.Run(program.name, func(t *testing.T) {
			t.Parallel()
			testenv.NeedTools(t, program.executable)
			nodes := harness.NewCluster(t, 3, harness.NewServe).Start()
			nodes.WaitHealthy()
			site := &processSite{t: t, program: program, nodes: nodes, app: harness.NewApp(program.name)}

			first := site.startAgent(nodes[0])
			red, blue := site.openRoom("red", nodes[1]), site.openRoom("blue", nodes[1])
			second := site.startAgent(nodes[1])
			green := site.openRoom("green", nodes[1])
			red.checkAgent(first)
			blue.checkAgent(first)
			green.checkAgent(second)
			rooms := []*processRoom{red, blue, green}
			for _, room := range rooms {
				room.enter(nodes[2])
			}

			red.killProcess(first)
			for _, room := range rooms {
				room.enter(nodes[2])
			}

			// This node leads the cluster, and the first agent is attached to it.
			nodes[0].Kill()
			nodes.WaitAll("the killed node's lease to end", func(n *harness.Node) bool {
				return n.Members()[nodes[0].Name].Status == "gone"
			})
			for _, room := range rooms {
				room.players = nil // a node's crash may close their connections
				room.enter(nodes[2])
			}
		})
	}
}

// processSite is one app whose agents start a process for each room.
type processSite struct {
	t       *testing.T
	program roomProgram
	nodes   harness.Cluster
	app     harness.App
	users   int
}

// startAgent runs the documented command, with space for two rooms.
func (s *processSite) startAgent(node *harness.Node) *harness.Process {
	s.t.Helper()
	home := s.t.TempDir()
	secretFile := filepath.Join(home, "app.secret")
	harness.Check(s.t, os.WriteFile(secretFile, []byte(s.app.Secret), 0o600))
	args := documentedCommand(s.t, "processes.md", s.program.name, "agent")
	args[slices.Index(args, "--max-rooms")+1] = "2"
	args = slices.Insert(args, 1, "--app-secret-file", secretFile, "--node", node.Tunnel)
	cmd := exec.Command(harness.Binary(s.t), append(args, s.program.extraArgs...)...)
	cmd.Dir = godotProject
	cmd.Env = []string{"HOME=" + home, "PATH=" + os.Getenv("PATH")}
	before := len(node.Backends(s.app))
	agent := harness.Start(s.t, "agent", cmd, nil)
	s.t.Cleanup(agent.Stop) // its processes must end before their home is removed
	s.nodes.WaitAll("all nodes to know the agent", func(n *harness.Node) bool { return len(n.Backends(s.app)) > before })
	return agent
}

func (s *processSite) openRoom(name string, node *harness.Node) *processRoom {
	s.t.Helper()
	room := &processRoom{processSite: s, name: name}
	room.enter(node)
	return room
}

// processRoom holds what the clients of one room must see.
type processRoom struct {
	*processSite
	name    string
	want    world     // its PID is 0 while the next player must get a new process
	players []*player // those that must still be connected
}

// enter adds a player. It checks that all the room's clients see the same process as before, with only the room's players.
func (r *processRoom) enter(node *harness.Node) {
	r.t.Helper()
	r.users++
	name := fmt.Sprint(r.name, "-", r.users)
	token, err := sdk.IssueToken(sdk.Secret(r.app.Secret), sdk.UserToken{User: name})
	harness.Check(r.t, err)
	newcomer := &player{name: name, room: r.name, token: token, node: node}
	r.program.enter(r.t, newcomer)
	r.players = append(r.players, newcomer)
	r.want.Players = append(r.want.Players, name)
	for _, p := range r.players {
		got := harness.WaitNext(r.t, p.name+" to see "+name, &p.worlds)
		if r.want.PID == 0 {
			r.want.PID = got.PID
		}
		if got.PID != r.want.PID || !slices.Equal(got.Players, r.want.Players) {
			r.t.Fatalf("%s sees %+v, want %+v", p.name, got, r.want)
		}
	}
}

// checkAgent ends the test unless the room's process descends from agent.
func (r *processRoom) checkAgent(agent *harness.Process) {
	r.t.Helper()
	for pid := r.want.PID; pid != agent.PID(); {
		if pid <= 1 {
			r.t.Fatalf("process %d of room %s does not descend from agent %d", r.want.PID, r.name, agent.PID())
		}
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		harness.Check(r.t, err)
		_, parent, _ := strings.Cut(string(status), "\nPPid:")
		_, err = fmt.Sscan(parent, &pid)
		harness.Check(r.t, err)
	}
}

// killProcess waits until the room's clients have been told to reconnect. It asks their nodes, because Godot 3.2 does not report
// that code. The next player must find an empty world.
func (r *processRoom) killProcess(agent *harness.Process) {
	r.t.Helper()
	r.checkAgent(agent)
	harness.Check(r.t, syscall.Kill(r.want.PID, syscall.SIGKILL))
	for _, p := range r.players {
		harness.WaitFor(r.t, p.name+" to be closed with 1012", func() bool {
			list, _ := p.node.AdminAPI().Disconnects(r.t.Context(), admin.Filter{App: r.app.ID, User: p.name})
			return slices.ContainsFunc(list.Disconnects, func(d admin.Disconnect) bool { return d.Code == 1012 })
		})
	}
	r.want, r.players = world{}, nil
}
