// Command match is a game server for a single match: its players guess one number, and then it exits. It uses no Trunkline
// code and knows nothing of rooms, because the agent starts one process for each.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
)

type match struct {
	number int

	mu      sync.Mutex
	players map[net.Conn]bool
}

func main() {
	port := flag.String("port", "3000", "port to listen on")
	flag.Parse()

	m := &match{number: 1 + rand.IntN(100), players: map[net.Conn]bool{}}

	// Listen on loopback only, because a direct client could forge the agent's headers.
	log.Fatal(http.ListenAndServe("127.0.0.1:"+*port, m))
}

// ServeHTTP upgrades a request to a WebSocket and adds its player to the match. Until she disconnects, each text message is a guess.
func (m *match) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn, _, _, err := ws.UpgradeHTTP(r, w)
	if err != nil {
		return
	}
	defer conn.Close()

	// Read the player's name from the headers that the agent has set. A player without a name goes by her user ID.
	name, _ := url.PathUnescape(cmp.Or(r.Header.Get("Trunkline-User-Name"), r.Header.Get("Trunkline-User-Id")))
	m.join(conn, name)
	defer m.leave(conn)

	for {
		text, err := wsutil.ReadClientText(conn)
		if err != nil {
			return
		}
		m.guess(conn, name, string(text))
	}
}

func (m *match) join(conn net.Conn, name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.players[conn] = true
	m.broadcast(fmt.Sprintf("%s has joined process %d.", name, os.Getpid()))
}

func (m *match) leave(conn net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.players, conn)
}

func (m *match) guess(conn net.Conn, name, text string) {
	m.mu.Lock()
	defer m.mu.Unlock()

	guess, err := strconv.Atoi(text)
	switch {
	case err != nil:
		send(conn, "Send a number from 1 to 100.")
	case guess < m.number:
		m.broadcast(fmt.Sprintf("%s: %d is too low.", name, guess))
	case guess > m.number:
		m.broadcast(fmt.Sprintf("%s: %d is too high.", name, guess))
	default:
		m.broadcast(fmt.Sprintf("%s: %d wins!", name, guess))
		os.Exit(0) // status 0 tells the agent that the match is over
	}
}

// broadcast sends text to all players. The caller holds m.mu.
func (m *match) broadcast(text string) {
	for conn := range m.players {
		send(conn, text)
	}
}

// send writes text to one player. It disconnects her if the write fails or takes over a second, so that the others can play on.
func send(conn net.Conn, text string) {
	conn.SetWriteDeadline(time.Now().Add(time.Second))
	if err := wsutil.WriteServerText(conn, []byte(text)); err != nil {
		conn.Close()
	}
}
