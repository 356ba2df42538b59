package gossip_test

import (
	"bytes"
	"compress/lzw"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

// These helpers forge memberlist messages, as an attacker with the key would.

func encryptedPacket(label string, key, plain []byte) []byte {
	return append(append([]byte{244, byte(len(label))}, label...), seal(key, plain, []byte(label))...)
}

func seal(key, plain, associated []byte) []byte {
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err)
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		panic(err)
	}
	nonce := bytes.Repeat([]byte{9}, 12)
	return gcm.Seal(append([]byte{1}, nonce...), nonce, plain, associated)
}

func encryptedStream(label string, key, plain []byte) []byte {
	head := binary.BigEndian.AppendUint32([]byte{10}, uint32(1+12+len(plain)+16))
	b := append([]byte{244, byte(len(label))}, label...)
	return append(append(b, head...), seal(key, plain, append(slices.Clone(head), label...))...)
}

func msgpackString(s string) []byte { return append([]byte{0xd9, byte(len(s))}, s...) }

func deadMessage(node, from string, incarnation uint32) []byte {
	b := []byte{5, 0x83}
	b = append(append(b, msgpackString("Incarnation")...), 0xce)
	b = binary.BigEndian.AppendUint32(b, incarnation)
	b = append(append(b, msgpackString("Node")...), msgpackString(node)...)
	return append(append(b, msgpackString("From")...), msgpackString(from)...)
}

func aliveMessage(node string, meta []byte) []byte {
	b := []byte{4, 0x86}
	b = append(append(b, msgpackString("Incarnation")...), 1)
	b = append(append(b, msgpackString("Node")...), msgpackString(node)...)
	b = append(append(b, msgpackString("Addr")...), 0xc4, 4, 10, 0, 0, 99)
	b = append(append(b, msgpackString("Port")...), 0xcd, 0x1f, 0x0a)
	b = binary.BigEndian.AppendUint16(append(append(b, msgpackString("Meta")...), 0xc5), uint16(len(meta)))
	b = append(append(b, meta...), msgpackString("Vsn")...)
	return append(b, 0xc4, 6, 1, 5, 5, 0, 0, 0)
}

func send(t *testing.T, from *memnet.Host, to *node, packets ...[]byte) {
	t.Helper()
	c, err := from.ListenPacket(":0")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, p := range packets {
		if _, err := c.WriteTo(p, net.UDPAddrFromAddrPort(to.Addr())); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPacketsWithoutTheKeyAreDropped(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		a := w.start(w.config("a", w.host("a", "10.0.0.1")))
		attacker := w.host("x", "10.0.0.9")
		const rounds = 60
		for range rounds {
			send(t, attacker, a,
				[]byte("hello"), []byte{244}, []byte{244, 0}, []byte{244, 200, 1},
				encryptedPacket("north", keyB, []byte{0}), encryptedPacket("south", keyA, []byte{0}),
				append([]byte{244, 5}, "northplain"...), bytes.Repeat([]byte{1}, gossip.MaxPacket+1))
			time.Sleep(time.Second)
		}
		if n := w.net.Traffic("a", "x").Packets; n != 0 {
			t.Errorf("a answered with %d packets", n)
		}
		for _, reason := range []string{"Decrypt packet failed", "unacceptable label", "invalid packet"} {
			if lines := a.logs.warnings(reason); len(lines) < 2 || !strings.Contains(lines[1], "suppressed=") {
				t.Errorf("drops for %q were not counted: %q", reason, lines)
			}
		}
		if n := len(a.logs.warnings("")); n > 7*5 {
			t.Errorf("%d lines in a minute:\n%s", n, a.logs)
		}
		if !hasLiveMembers("a")(a.byName()) {
			t.Errorf("lists %+v", a.Members())
		}
	})
}

func TestWrongKeyOrClusterNameCannotJoin(t *testing.T) {
	for name, change := range map[string]func(*gossip.Config){
		"key":  func(c *gossip.Config) { c.Keys = newKeys(keyB).get },
		"name": func(c *gossip.Config) { c.Cluster = "south" },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testNet) {
				a := w.start(w.config("a", w.host("a", "10.0.0.1")))
				cfg := w.config("b", w.host("b", "10.0.0.2"), "10.0.0.1:7946")
				change(&cfg)
				b := w.start(cfg)
				time.Sleep(time.Minute)
				if !hasLiveMembers("a")(a.byName()) || !hasLiveMembers("b")(b.byName()) {
					t.Errorf("a lists %+v, b %+v", a.Members(), b.Members())
				}
				if len(a.logs.warnings("")) == 0 {
					t.Error("a logged no warning")
				}
				if lines := b.logs.warnings("cannot join any peer"); len(lines) == 0 || !strings.Contains(lines[0], "key file") {
					t.Errorf("b logged %q", lines)
				}
			})
		})
	}
}

func TestALivingNodeRefutesItsDeath(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		nodes, names := w.startNodes(3)
		for i, lie := range [][]byte{deadMessage("b", "a", 1000), deadMessage("b", "b", 2000)} {
			time.Sleep(time.Second + time.Millisecond) // send between two gossip rounds, so that the node cannot refute at once
			send(t, w.host(fmt.Sprint("x", i), fmt.Sprint("10.0.9.", i+1)), nodes[0], encryptedPacket("north", keyA, lie))
			time.Sleep(time.Millisecond)
			nodes[0].waitFor(0, "the forged death", hasState("b", gossip.Dead))
			for _, n := range nodes {
				took := n.waitFor(10*time.Second, "b again", hasLiveMembers(names...))
				t.Logf("%s: refuted within %s", n.cfg.Name, took)
			}
		}
	})
}

func TestAliveMessageOfAnotherClusterIsRejected(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		a, x := w.start(w.config("a", w.host("a", "10.0.0.1"))), w.host("x", "10.0.0.9")
		foreign := gossip.EncodeMeta(gossip.Meta{Incarnation: otherIncarnation})
		send(t, x, a, encryptedPacket("north", keyA, aliveMessage("f", foreign)), encryptedPacket("north", keyA, aliveMessage("a", foreign)))
		time.Sleep(time.Second)
		if len(a.Members()) != 1 || len(a.logs.warnings("another cluster")) != 1 || a.byName()["a"].Meta != a.cfg.Meta {
			t.Errorf("members: %+v; log: %s", a.Members(), a.logs)
		}
		send(t, x, a, encryptedPacket("north", keyA, aliveMessage("f", gossip.EncodeMeta(gossip.Meta{Incarnation: ourIncarnation}))))
		a.waitFor(time.Second, "one of its own", hasLiveMembers("a", "f"))
	})
}

func TestStreamsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // not parallel, because it measures allocations
		t.Cleanup(func() { time.Sleep(10 * time.Second) })
		w := &testNet{t, memnet.New(7)}
		nodes, names := w.startNodes(2)
		a, x := nodes[0], w.host("x", "10.0.0.9")
		dial := func() net.Conn {
			c, err := x.Dial(t.Context(), a.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			return c
		}

		// A peer without the key claims that its message is 19 MiB long.
		c := dial()
		head := binary.BigEndian.AppendUint32(append([]byte{244, 5}, "north\x0a"...), 19<<20)
		_, _ = c.Write(head)
		sent := 0
		for sent < 19<<20 {
			n, err := c.Write(bytes.Repeat([]byte{1}, 64<<10))
			if sent += n; err != nil {
				break
			}
		}
		synctest.Wait() // the node logs after it closes the stream
		if sent > 2*gossip.MaxStream || len(a.logs.warnings("stream exceeds")) != 1 {
			t.Errorf("the node read %d bytes; log: %s", sent, a.logs)
		}

		// Idle streams above the limit are closed at once, and the rest time out.
		silent := make([]net.Conn, 2*gossip.MaxStreams)
		for i := range silent {
			silent[i] = dial()
		}
		time.Sleep(time.Second)
		if open := a.InboundStreams(); open > gossip.MaxStreams {
			t.Errorf("%d streams are open", open)
		}
		for _, c := range silent {
			if _, err := io.Copy(io.Discard, c); err != nil && !strings.Contains(err.Error(), "reset") {
				t.Errorf("a silent stream ends with %v", err)
			}
		}
		synctest.Wait()
		if open := a.InboundStreams(); open > 0 {
			t.Errorf("%d streams are still open", open)
		}

		// A peer that has the gossip key sends a compression bomb.
		var bomb bytes.Buffer
		packer := lzw.NewWriter(&bomb, lzw.LSB, 8)
		if _, err := packer.Write(make([]byte, 100<<20)); err != nil {
			t.Fatal(err)
		}
		_ = packer.Close()
		plain := append([]byte{9, 0x82}, msgpackString("Algo")...)
		plain = append(append(plain, 0), msgpackString("Buf")...)
		plain = append(binary.BigEndian.AppendUint32(append(plain, 0xc6), uint32(bomb.Len())), bomb.Bytes()...)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		c = dial()
		if _, err := c.Write(encryptedStream("north", keyA, plain)); err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, c)
		runtime.ReadMemStats(&after)
		if taken := after.TotalAlloc - before.TotalAlloc; taken < 40<<20 || taken > 400<<20 {
			t.Errorf("a bomb of %d bytes took %d MiB", bomb.Len(), taken>>20)
		}
		for _, n := range nodes {
			n.waitFor(time.Second, "all", hasLiveMembers(names...))
		}
	})
}

// Without the transport's checks, an empty plaintext or bad padding would make memberlist panic.
func TestMalformedCiphertextCausesNoPanic(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		a, x := w.start(w.config("a", w.host("a", "10.0.0.1"))), w.host("x", "10.0.0.9")
		old := func(plain ...byte) []byte { // builds a packet with memberlist's encryption version 0
			p := encryptedPacket("north", keyA, plain)
			p[2+len("north")] = 0
			return p
		}
		send(t, x, a, old(), old(0xff), encryptedPacket("north", keyA, nil), encryptedPacket("north", keyA, nil)[:20])

		padded := encryptedStream("north", keyA, make([]byte, 40))
		padded[2+len("north")+5] = 0
		for _, b := range [][]byte{padded, encryptedStream("north", keyA, nil)} {
			for _, step := range []int{len(b), 1} { // send the stream in one write, then one byte at a time
				c, err := x.Dial(t.Context(), a.Addr().String())
				if err != nil {
					t.Fatal(err)
				}
				for part := range slices.Chunk(b, step) {
					if _, err := c.Write(part); err != nil {
						break
					}
					time.Sleep(time.Millisecond)
				}
				_, _ = io.Copy(io.Discard, c)
			}
		}
		synctest.Wait()
		if len(a.logs.warnings("invalid packet")) == 0 || len(a.logs.warnings("legacy encryption")) == 0 {
			t.Errorf("drops are missing from the log: %s", a.logs)
		}
		if !hasLiveMembers("a")(a.byName()) {
			t.Errorf("lists %+v", a.Members())
		}
	})
}

func TestNodesWithBadMetadataAreNotListed(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		nodes, names := w.startNodes(2)
		good, x := gossip.EncodeMeta(nodes[0].cfg.Meta), w.host("x", "10.0.0.9")
		for i, meta := range [][]byte{
			nil,
			[]byte("garbage"),
			bytes.Repeat([]byte{1}, 512),
			slices.Concat(good, bytes.Repeat([]byte(" "), 512)),
			good[:len(good)-2],
			bytes.Replace(good, []byte("v1"), []byte{0xff}, 1),
			gossip.EncodeMeta(gossip.Meta{NodeAddr: "nowhere", Incarnation: ourIncarnation}),
		} {
			packet := encryptedPacket("north", keyA, aliveMessage("x", meta))
			send(t, x, nodes[0], packet, packet)
			time.Sleep(11 * time.Second)
			for _, n := range nodes {
				if !hasLiveMembers(names...)(n.byName()) || len(n.Members()) != len(names) {
					t.Errorf("with metadata %d, %s lists %+v", i, n.cfg.Name, n.Members())
				}
			}
			if n := len(nodes[0].logs.warnings("invalid metadata")); n != i+1 {
				t.Errorf("%d warnings after metadata %d", n, i)
			}
		}
		send(t, x, nodes[0], encryptedPacket("north", keyA, aliveMessage("y", good)))
		nodes[1].waitFor(5*time.Second, "y", hasLiveMembers("a", "b", "y"))
	})
}

func TestInvalidMessagesAndUnknownSendersAreDropped(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		cfg := w.config("a", w.host("a", "10.0.0.1"))
		cfg.OnLoad = func(loads []gossip.Load) { t.Errorf("accepted %+v", loads) }
		a := w.start(cfg)
		x := w.host("x", "10.0.0.9")
		loads, _ := gossip.AppendLoads([]byte{8}, "unknown", []gossip.Load{{1, 2, 3}})
		own, _ := gossip.AppendLoads([]byte{8}, "a", []gossip.Load{{1, 2, 3}})
		send(t, x, a, encryptedPacket("north", keyA, loads), encryptedPacket("north", keyA, own),
			encryptedPacket("north", keyA, []byte{8}), encryptedPacket("north", keyA, []byte{8, 1, 9, 1, 'a'}))
		time.Sleep(time.Second)
		if len(a.logs.warnings("invalid message")) != 1 {
			t.Errorf("want one warning, got %s", a.logs)
		}
	})
}

// Proves rule 28.11.
func TestKeysRotateUnderTrafficWithoutLoss(t *testing.T) {
	bubble(t, func(t *testing.T, w *testNet) {
		names, addrs := namesAndAddrs(3)
		var received atomic.Int32
		rings := make([]*keys, len(names))
		nodes := make([]*node, len(names))
		for i, name := range names {
			rings[i] = newKeys(keyA)
			cfg := w.config(name, w.host(name, fmt.Sprintf("10.0.0.%d", i+1)), addrs...)
			cfg.Keys, cfg.KeysChanged = rings[i].get, rings[i].watch
			cfg.Loads = func() ([]gossip.Load, string) { return []gossip.Load{{1, 2, 3}}, "" }
			cfg.OnLoad = func([]gossip.Load) { received.Add(1) }
			nodes[i] = w.start(cfg)
		}
		for _, n := range nodes {
			n.waitFor(15*time.Second, "all", hasLiveMembers(names...))
		}
		for _, step := range []func(*keys){
			func(k *keys) { k.set(keyA, keyB) },
			func(k *keys) { k.set(keyB, keyA) },
			func(k *keys) { k.set(keyB) },
		} {
			for _, ring := range rings {
				synctest.Wait()
				received.Store(0)
				step(ring)
				time.Sleep(20 * time.Second) // long enough for a full state exchange
				synctest.Wait()
				if got := received.Load(); got != 20*3*2 {
					t.Errorf("%d of 120 load messages arrived", got)
				}
			}
		}
		for _, n := range nodes {
			if len(n.logs.warnings("keys")) > 0 || !hasLiveMembers(names...)(n.byName()) {
				t.Errorf("%s lists %+v; log: %s", n.cfg.Name, n.Members(), n.logs)
			}
			if keys := n.MemberlistConfig().Keyring.GetKeys(); len(keys) != 1 || !bytes.Equal(keys[0], keyB) {
				t.Errorf("%s has %d keys", n.cfg.Name, len(keys))
			}
		}
		rings[0].set(keyB[:5]) // an invalid key is ignored
		time.Sleep(5 * time.Second)
		if !hasLiveMembers(names...)(nodes[1].byName()) || len(nodes[0].logs.warnings("previous keys")) != 1 {
			t.Errorf("after a bad key %+v\n%s", nodes[1].Members(), nodes[0].logs)
		}
		// A node that missed the whole rotation is locked out.
		late := w.start(w.config("d", w.host("d", "10.0.0.4"), addrs...))
		time.Sleep(30 * time.Second)
		if !hasLiveMembers("d")(late.byName()) {
			t.Errorf("with the old key: %+v", late.Members())
		}
	})
}
