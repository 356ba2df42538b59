package nodeport_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"reflect"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/trust"
)

func TestAnySharedSecretIsAccepted(t *testing.T) {
	b := startPort(t, config(nodeport.OS(), "b"))
	cfg := config(nodeport.OS(), "a")
	cfg.Keys = trust.NewKeys("test")
	from := startPort(t, cfg)
	if _, err := from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Control); !errors.Is(err, nodeport.ErrNoSharedSecret) {
		t.Errorf("dial with another secret: %v", err)
	}
	waitRejected(t, b, nodeport.Unauthorized, 1)
	must(cfg.Keys.Add(keys.Primary()))
	expectRead(t, must(from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Control)), "a\n")
}

func TestInviteOpensJoinConnectionsOnly(t *testing.T) {
	invite := trust.Invite{Cluster: "test", Secret: trust.NewSecret()}
	server, client := config(nodeport.OS(), "b"), config(nodeport.OS(), "a")
	server.Invite, client.Keys = invite.Keys("").Secret, invite.Keys("")
	b, from := startPort(t, server), startPort(t, client)
	for _, kind := range []nodeport.Kind{nodeport.Raft, nodeport.Control, nodeport.Link} {
		if _, err := from.Dial(t.Context(), b.Addr().String(), "b", kind); !errors.Is(err, nodeport.ErrNoSharedSecret) {
			t.Errorf("%s: %v", kind, err)
		}
	}
	expectRead(t, must(from.Dial(t.Context(), b.Addr().String(), "b", nodeport.Join)), "a\n")
}

// An attacker captures the proof in a dialer's hello. The attacker then relays the proof to another node, and also sends it
// back to the dialer.
func TestRelayedAndReflectedProofsAreRejected(t *testing.T) {
	a, b := startPort(t, config(nodeport.OS(), "a")), startPort(t, config(nodeport.OS(), "b"))
	attacker := must(net.Listen("tcp", "127.0.0.1:0"))
	defer attacker.Close()
	dialed := make(chan error, 1)
	go func() {
		_, err := a.Dial(t.Context(), attacker.Addr().String(), "", nodeport.Control)
		dialed <- err
	}()
	toA := tls.Server(must(attacker.Accept()), newTLS())
	defer toA.Close()
	hello := must(nodeport.ReadHello(toA))
	toB := clientTLS(t, must(net.Dial("tcp", b.Addr().String())), newTLS())
	if err := errors.Join(nodeport.WriteHello(toB, hello), nodeport.WriteHello(toA, hello)); err != nil {
		t.Fatal(err)
	}
	if reply := must(nodeport.ReadHello(toB)); !reflect.DeepEqual(reply, nodeport.Hello{Rejected: true}) {
		t.Errorf("reply to a relayed proof: %+v", reply)
	}
	if err := <-dialed; !errors.Is(err, nodeport.ErrNoSharedSecret) {
		t.Errorf("dial with a reflected proof: %v", err)
	}
}

func TestInvalidTLSClientsAreRejected(t *testing.T) {
	cfg := config(nodeport.OS(), "b")
	cfg.Authorize = func(nodeport.Peer) error { return nil }
	b := startPort(t, cfg)
	other := newTLS().Certificates[0].Certificate
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	der := must(x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key))
	for name, change := range map[string]func(*tls.Config){
		"no certificate":     func(c *tls.Config) { c.Certificates = nil },
		"TLS 1.2":            func(c *tls.Config) { c.MinVersion, c.MaxVersion = 0, tls.VersionTLS12 },
		"copied certificate": func(c *tls.Config) { c.Certificates[0].Certificate = other },
		"chain":              func(c *tls.Config) { c.Certificates[0].Certificate = append(c.Certificates[0].Certificate, other...) },
		"ECDSA key":          func(c *tls.Config) { c.Certificates[0] = tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key} },
	} {
		conf := newTLS()
		change(conf)
		c := tls.Client(must(net.Dial("tcp", b.Addr().String())), conf)
		_ = nodeport.WriteHello(c, nodeport.Hello{Kind: nodeport.Control})
		if _, err := nodeport.ReadHello(c); err == nil {
			t.Errorf("%s was accepted", name)
		}
		_ = c.Close()
	}
	waitRejected(t, b, nodeport.BadHandshake, 5)
}

const goldenHello = "\x00\x4c" + `{"node":"a","pinned_at":7,"kind":"raft","proofs":[{"id":"k1","mac":"AQ=="}]}`

func TestHelloGolden(t *testing.T) {
	var got bytes.Buffer
	err := nodeport.WriteHello(&got, nodeport.Hello{
		Claims: nodeport.Claims{NodeID: "a", PinnedAt: 7}, Kind: nodeport.Raft, Proofs: []trust.Proof{{ID: "k1", MAC: []byte{1}}},
	})
	if err != nil || got.String() != goldenHello {
		t.Errorf("got %q, %v", got.String(), err)
	}
}

func FuzzHello(f *testing.F) {
	f.Add([]byte(goldenHello))
	f.Add([]byte{0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		hello, _ := nodeport.ReadHello(bytes.NewReader(b))
		if _, ok := trust.Verify(hello.Proofs, nil, func(trust.KeyID) (trust.Secret, bool) { return keys.Primary(), true }); ok {
			t.Error("a forged proof is valid")
		}
	})
}
