package nodeport

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/trunkline-edge/trunkline/cluster/trust"
)

// ErrNoSharedSecret means that one of the two nodes could not authenticate the other by a shared secret or a trusted key.
// Rejections are not authenticated, so an attacker can forge this error.
var ErrNoSharedSecret = errors.New("the two nodes have no secret in common; give the new node the cluster's key file or a new invite")

// ErrInvitesUnavailable means that the dialed node cannot verify invites, because its table may be stale. The node sends
// this error instead of ErrNoSharedSecret, even to unauthenticated dialers.
var ErrInvitesUnavailable = errors.New("the two nodes have no secret in common; the peer must rejoin its cluster before it can verify invites")

// ErrJoining means that the dialed node has not received its join response yet. This is routine, because members can learn
// of a new node before that response arrives. The rejection is sent even to unauthenticated dialers, and an attacker can
// forge it.
var ErrJoining = errors.New("node is still joining")

// codedRejections holds the errors that a dialer can recognize, by their value of hello.Reason. The keys are part of the protocol.
var codedRejections = map[string]error{
	"node is still joining": ErrJoining,
	"the two nodes have no secret in common; the peer must rejoin its cluster before it can verify invites": ErrInvitesUnavailable,
}

// reasonFor returns the text that tells a rejected dialer why: the error's key in codedRejections, if it has one. For other errors it
// returns the first 256 characters of their message if the dialer has proved that it knows a secret, and otherwise "".
func reasonFor(err error, proved bool) string {
	for code, target := range codedRejections {
		if errors.Is(err, target) {
			return code
		}
	}
	if !proved {
		return ""
	}
	return fmt.Sprintf("%.256s", err)
}

const maxHello = 4 << 10

// hello is the first message in each direction after the TLS handshake. It has the sender's claims, its proofs of secrets and, from the
// dialer, the connection's kind. The dialer sends first, and the reply may be a rejection instead. The format is a big-endian u16 length,
// followed by JSON.
type hello struct {
	Claims
	Kind     Kind          `json:"kind,omitzero"`
	Proofs   []trust.Proof `json:"proofs,omitzero"`
	Rejected bool          `json:"rejected,omitzero"`
	Reason   string        `json:"reason,omitzero"` // cause of a rejection: see reasonFor
}

func writeHello(w io.Writer, h hello) error {
	b, err := json.Marshal(h)
	if err == nil {
		_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...))
	}
	return err
}

func readHello(r io.Reader) (h hello, err error) {
	var size uint16
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return h, err
	}
	if size > maxHello {
		return h, errTooLarge
	}
	b := make([]byte, size)
	if _, err = io.ReadFull(r, b); err == nil {
		err = json.Unmarshal(b, &h)
	}
	return h, err
}

// tlsSession holds what a TLS handshake yields for authentication: the hash of the peer's key, and a challenge for each end's proof.
type tlsSession struct {
	peerKey [32]byte
	// The challenges are exported from the TLS session, so a proof is useless on any other connection. Each direction has
	// its own challenge, so an attacker cannot reflect a proof back to its sender.
	dialerChallenge, acceptorChallenge []byte
}

func handshakeTLS(conn *tls.Conn) (tlsSession, error) {
	if err := conn.Handshake(); err != nil {
		return tlsSession{}, fmt.Errorf("TLS handshake: %w", err)
	}
	state := conn.ConnectionState()
	b, err := state.ExportKeyingMaterial("EXPORTER-trunkline-peer-proof", nil, 64)
	if err != nil {
		return tlsSession{}, fmt.Errorf("export TLS keying material: %w", err)
	}
	return tlsSession{trust.KeyHash(state.PeerCertificates[0]), b[:32], b[32:]}, nil
}

// handshakeOutbound runs the dialer's side of TLS and the hello exchange, stores the peer's identity in c, and authorizes the peer. It
// fails if either end rejects the other, or if the peer's ID is not nodeID. An empty nodeID accepts any node.
func (p *Port) handshakeOutbound(c *Conn, nodeID string, kind Kind) error {
	guard := &handshakeGuard{Conn: c.raw}
	conn := tls.Client(guard, p.tls)
	s, err := handshakeTLS(conn)
	if err != nil {
		return err
	}

	if err := writeHello(conn, hello{Claims: p.cfg.Claims(), Kind: kind, Proofs: p.cfg.Keys.Prove(s.dialerChallenge)}); err != nil {
		return err
	}
	reply, err := readHello(conn)
	switch {
	case err != nil:
		return fmt.Errorf("read hello: %w", err)
	case reply.Rejected && reply.Reason == "":
		return ErrNoSharedSecret
	case reply.Rejected && codedRejections[reply.Reason] != nil:
		return codedRejections[reply.Reason]
	case reply.Rejected:
		return fmt.Errorf("rejected by peer: %.256s", reply.Reason)
	case nodeID != "" && reply.NodeID != nodeID:
		return fmt.Errorf("wrong peer: reached node %.128q instead of %q", reply.NodeID, nodeID)
	}

	c.Conn = conn
	c.peer = Peer{Claims: reply.Claims, KeyHash: s.peerKey, Kind: kind, Remote: c.raw.RemoteAddr()}
	if secret, ok := trust.Verify(reply.Proofs, s.acceptorChallenge, p.cfg.Keys.Secret); ok {
		c.peer.Secret = secret.ID()
	}
	if err := p.authorize(c); err != nil {
		return err
	}
	guard.finish(kind)
	return nil
}

// handshakeInbound runs the acceptor's side of TLS, reads the dialer's hello, and stores the peer's identity in c. It then authorizes the
// peer, and replies with a hello or a rejection. A rejection never reveals this node's ID or cluster to an unauthenticated dialer.
func (p *Port) handshakeInbound(c *Conn) error {
	guard := &handshakeGuard{Conn: c.raw, inbound: true}
	conn := tls.Server(guard, p.tls)
	s, err := handshakeTLS(conn)
	if err != nil {
		return err
	}

	h, err := readHello(conn)
	if err != nil {
		return fmt.Errorf("read hello: %w", err)
	}

	c.Conn = conn
	c.peer = Peer{Claims: h.Claims, KeyHash: s.peerKey, Kind: h.Kind, Inbound: true, Remote: c.raw.RemoteAddr()}
	secret, proved := trust.Verify(h.Proofs, s.dialerChallenge, p.cfg.Keys.Secret)
	if !proved && h.Kind == Join && p.cfg.Invite != nil {
		secret, proved = trust.Verify(h.Proofs, s.dialerChallenge, p.cfg.Invite)
	}

	reply := hello{Claims: p.cfg.Claims()}
	if proved {
		c.peer.Secret = secret.ID()
		reply.Proofs = []trust.Proof{secret.Prove(s.acceptorChallenge)}
	}
	if err := p.authorize(c); err != nil {
		_ = writeHello(conn, hello{Rejected: true, Reason: reasonFor(err, proved)})
		return err
	}

	if err := writeHello(conn, reply); err != nil {
		return err
	}
	guard.finish(h.Kind)
	return nil
}
