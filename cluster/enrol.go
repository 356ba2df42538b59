package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
)

// An answer to an enrolment is
//
//	u16 length | the answer of package trust | 16 bytes lineage | u8 profile | u8 length | node | u8 BootstrapExpect |
//	u8 length | node that is expected to form the cluster
//
// What follows package trust's answer is as good as that: its proof is bound to the connection that both came over. The lineage of
// a node that has no cluster yet is zero.

// certify sees to it that this node has a certificate that is valid, however long it takes.
func (n *Node) certify(ctx context.Context) error {
	if n.cfg.BootstrapExpect > 0 && n.cfg.Invite == nil && n.place().Lineage == (id128{}) {
		if err := n.bootstrap(ctx); err != nil {
			return err
		}
	}
	m := n.place()
	claims, ok := n.identity.Claims()
	invited := n.keys.Invited() // the cluster sends its key file only to a node that asks for a certificate
	if ok && !invited && claims.Incarnation == m.Incarnation && claims.NodeID == n.cfg.NodeID && time.Now().Before(n.identity.Expires()) {
		return nil
	}
	if m.Recovered && n.authority.Load() == nil {
		n.log.Warn("this node begins a new generation of the cluster without what signed its certificates: " +
			"it makes a new one, and all others fetch new certificates")
		if err := n.makeAuthority(); err != nil {
			return err
		}
	}
	if m.Incarnation != (id128{}) && !invited && n.authority.Load() != nil {
		return n.signOwn()
	}
	var since time.Time // when the name was refused first
	return n.persist(ctx, "this node has no certificate yet", func(ctx context.Context, addr string) error {
		err := n.enrolAt(ctx, addr)
		switch now := n.cfg.Now(); {
		case !errors.Is(err, ErrBound):
		case since.IsZero():
			since = now
		case now.Sub(since) > nameTime:
			return final{err}
		}
		return err
	})
}

// nameTime is how long a node waits for its name while another node has it. The lease of a dead node ends sooner, also if the
// leader died with it.
const nameTime = 40 * time.Second

// keepCertificate renews the certificate when two thirds of its life are over.
func (n *Node) keepCertificate(ctx context.Context) error {
	every := time.NewTicker(time.Hour)
	defer every.Stop()
	for {
		if n.identity.NeedsRenewal(time.Now()) {
			err := n.persist(ctx, "this node's certificate could not be renewed yet", func(ctx context.Context, addr string) error {
				if n.authority.Load() != nil {
					return n.signOwn()
				}
				return n.enrolAt(ctx, addr)
			})
			if err != nil {
				return err
			}
		}
		select {
		case <-every.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// enrolAt proves to the node at an address that this one knows the cluster's secret, and takes the certificate that it
// or a voter it names grants for that.
func (n *Node) enrolAt(ctx context.Context, addr string) error {
	got, err := n.askEnrolment(ctx, addr)
	var no *trust.Refusal
	if own := n.place().Lineage; errors.As(err, &no) && no.Proved && no.Code == trust.OtherCluster && own != (id128{}) && got.lineage != own {
		return n.stranger(addr)
	}
	for i := 0; err == nil && i < len(got.Voters); i++ {
		var next enrolment
		if next, err = n.askEnrolment(ctx, got.Voters[i]); err == nil && next.Grant.Certificate != nil {
			got = next
			break
		}
		if i+1 < len(got.Voters) {
			err = nil
		}
	}
	switch {
	case err != nil:
		return err
	case got.Grant.Certificate == nil:
		return fmt.Errorf("no node that %s names grants certificates", addr)
	}
	return n.take(ctx, addr, got)
}

// enrolment is what a node was answered.
type enrolment struct {
	trust.Answer
	lineage id128
	profile uint8
	node    string
	expect  int
	founder string
	self    bool // this node has reached itself
}

func (n *Node) askEnrolment(ctx context.Context, addr string) (out enrolment, err error) {
	var request []byte
	var binding trust.Binding
	b, err := methodEnrol.CallAnonymous(ctx, n.client, addr, func(peer nodeport.Peer) (_ []byte, err error) {
		if binding, err = trust.BindingOf(*peer.TLS); err != nil {
			return nil, err
		}
		out.self = n.identity.Public().Equal(peer.TLS.PeerCertificates[0].PublicKey)
		// The lineage, not the present incarnation: a cluster that was recovered since takes its nodes back.
		request, err = n.keys.SealRequest(n.identity.NewRequest(n.keys.Name(), n.cfg.NodeID, n.place().Lineage), binding)
		return request, err
	})
	if err != nil {
		return out, err
	}
	f := fields{b: b}
	answer := f.take(int(f.u16()))
	copy(out.lineage[:], f.take(len(out.lineage)))
	out.profile = f.u8()
	if f.bad {
		return out, errBadCall
	}
	out.node, out.expect, out.founder = f.text(), int(f.u8()), f.text() // empty from an older node
	out.Answer, err = n.keys.OpenAnswer(answer, request, binding)
	if err == nil && out.KeyFile != nil {
		if err = n.keys.Accept(out.KeyFile); err != nil {
			return out, err
		}
		n.log.Info("this node has got the key file of the cluster for its invite", "cluster", n.keys.Name())
		return n.askEnrolment(ctx, addr)
	}
	var no *trust.Refusal
	if errors.As(err, &no) && no.Proved {
		switch no.Code {
		case trust.Denied:
			if n.place().Lineage == (id128{}) { // if it was rebuilt, the lease of its previous run ends soon
				return out, named(n.cfg.NodeID, ErrBound)
			}
			return out, final{named(n.cfg.NodeID, ErrBound)}
		case trust.Revoked:
			return out, final{named(n.cfg.NodeID, ErrRevoked)}
		case trust.InviteOver:
			return out, inviteOver(no.Text)
		}
	}
	return out, err
}

// take takes a certificate, if it is one of this node's cluster.
func (n *Node) take(ctx context.Context, addr string, got enrolment) error {
	m, c := n.place(), got.Answer
	switch {
	case m.Lineage == (id128{}): // a newcomer
		if err := n.dropAuthority(); err != nil { // of where it was before
			return err
		}
		if err := n.identity.SetGrant(got.Grant); err != nil {
			return err
		}
		return n.setPlace(func(m *member) {
			m.Incarnation, m.Lineage, m.Generation, m.Profile = c.Incarnation, got.lineage, c.Generation, got.profile
		})
	case c.Incarnation == m.Incarnation:
		return n.identity.SetGrant(got.Grant)
	case got.lineage != m.Lineage:
		return n.stranger(addr)
	case c.Generation == m.Generation:
		if n.refusals.due() {
			n.log.Error("the node at an address is of this cluster, and was recovered apart from this one: keep one of the two, and start the other "+
				"with an empty data directory and --join", "address", addr, "generation", m.Generation)
		}
		return fmt.Errorf("the node at %s was recovered apart from this one, both as generation %d", addr, m.Generation)
	case c.Generation < m.Generation:
		return fmt.Errorf("the node at %s is of generation %d of this cluster, which was recovered since as generation %d", addr, c.Generation, m.Generation)
	}
	n.log.Warn("the cluster was recovered without this node, which fetches the new table",
		"generation", c.Generation, "was", m.Generation)
	if err := n.dropAuthority(); err != nil {
		return err
	}
	if err := n.identity.SetGrant(got.Grant); err != nil {
		return err
	}
	err := n.setPlace(func(m *member) {
		m.Incarnation, m.Generation, m.Server, m.Settled, m.Forming = c.Incarnation, c.Generation, "", false, false
		m.Peers = maps.Clone(m.Peers)
		for node, p := range m.Peers { // indexes begin again, so any address in the new table must replace these
			m.Peers[node] = peer{Addr: p.Addr}
		}
	})
	if err != nil {
		return err
	}
	return final{ErrLeaseOver} // so that gossip starts again too
}

// errStranger: the node that was asked belongs to another cluster.
var errStranger = errors.New("it belongs to another cluster")

// stranger logs that the node at an address belongs to another cluster. This node continues: the other one may have been rebuilt,
// or the address may have passed to a machine that was never part of this cluster.
func (n *Node) stranger(addr string) error {
	if n.refusals.due() {
		n.log.Error("the node at this address belongs to another cluster of the same name; to move it to this cluster, "+
			"start it with an empty data directory and --join", "address", addr, "cluster", n.place().Cluster)
	}
	return fmt.Errorf("the node at %s: %w", addr, errStranger)
}

func (n *Node) dropAuthority() error {
	n.authority.Store(nil)
	if n.cfg.DataDir == "" {
		return nil
	}
	if err := os.Remove(n.authorityPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// checkJoin returns an error if a node at one of the addresses to join knows that the cluster was recovered without this node, or
// has newer data than this only voter. It returns when all addresses have answered.
func (n *Node) checkJoin(ctx context.Context) error {
	open := n.joinAddrs(ctx)
	for pause := firstPause; len(open) > 0; pause = min(2*pause, lineEvery) {
		for _, addr := range slices.Clone(open) {
			err := n.compare(ctx, "", addr)
			if end := (final{}); errors.As(err, &end) {
				return end.error
			}
			if err == nil || errors.Is(err, errStranger) {
				open = slices.DeleteFunc(open, func(a string) bool { return a == addr })
			}
		}
		if err := sleep(ctx, pause); err != nil {
			return err
		}
	}
	return nil
}

// takeEnrolment answers a node that proves to know the secret: with a certificate, with who grants some, or with no.
func (n *Node) takeEnrolment(ctx context.Context, from nodeport.Peer, body []byte) ([]byte, error) {
	binding, err := trust.BindingOf(*from.TLS)
	if err != nil {
		return nil, err
	}
	var answer []byte
	asked, err := trust.OpenRequest(body, binding, n.secretOf)
	if err != nil {
		n.refused(from, "", err)
		answer = trust.Refuse(err)
	} else if answer, err = asked.Answer(n.answerTo(ctx, from, asked)); err != nil {
		return nil, err
	}
	m := n.place()
	out := append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...)
	out = append(append(out, m.Lineage[:]...), m.Profile)
	out = append(appendText(out, n.cfg.NodeID), uint8(n.cfg.BootstrapExpect))
	founder := ""
	if f := n.founder.Load(); f != nil {
		founder = *f
	}
	return appendText(out, founder), nil
}

func (n *Node) refused(from nodeport.Peer, node string, why error) {
	n.counts.enrolRefused.Add(1)
	if n.refusals.due() {
		n.log.Warn("an enrolment was refused", "from", from.Remote, "peer", node, "err", why)
	}
}

// answerTo decides what a node that has proved to know the secret is answered.
func (n *Node) answerTo(ctx context.Context, from nodeport.Peer, asked *trust.Asked) trust.Answer {
	m := n.place()
	out := trust.Answer{Cluster: n.keys.Name(), Incarnation: m.Incarnation, Generation: m.Generation}
	if m.Lineage == (id128{}) {
		m.Lineage = asked.Incarnation // a node without data accepts nodes of any cluster
	}
	if out.Refusal = asked.Check(out.Cluster, m.Lineage); out.Refusal != nil { // before its name is bound to its key
		n.refused(from, asked.NodeID, out.Refusal)
		return out
	}
	if m.Incarnation == (id128{}) || n.replica.Load() == nil {
		out.Refusal = &trust.Refusal{Code: trust.NotNow, Text: "the node that was asked is not a member itself yet"}
		return out
	}
	if _, member := n.keys.Secret(asked.Key); !member {
		if out.KeyFile, out.Refusal = n.redeem(ctx, asked); out.Refusal != nil {
			n.refused(from, asked.NodeID, out.Refusal)
		}
		return out
	}
	signs := n.authority.Load()
	if signs == nil {
		if out.Voters = n.voterAddrs(); len(out.Voters) == 0 {
			out.Refusal = &trust.Refusal{Code: trust.NotNow, Text: "the node that was asked knows no voter yet"}
		}
		return out
	}
	if n.table.Generation() == 0 { // it keeps nothing yet, keys included
		out.Refusal = &trust.Refusal{Code: trust.NotNow, Text: "the node that was asked has just begun to form the cluster"}
		return out
	}
	err := n.bindNode(ctx, asked.NodeID, trust.KeyHash(asked.Public))
	if err == nil {
		claims := trust.Claims{Incarnation: m.Incarnation, NodeID: asked.NodeID}
		out.Grant, err = signs.Issue(asked.Public, claims, time.Now(), trust.CertificateLife)
	}
	switch {
	case err == nil:
		n.counts.enrolled.Add(1)
		n.log.Info("a node was granted a certificate", "peer", asked.NodeID)
	case errors.Is(err, ErrRevoked):
		out.Refusal = &trust.Refusal{Code: trust.Revoked, Text: "the node was revoked"}
		n.refused(from, asked.NodeID, err)
	case errors.Is(err, ErrBound):
		out.Refusal = &trust.Refusal{Code: trust.Denied, Text: "the name is bound to another key"}
		n.refused(from, asked.NodeID, err)
	default:
		out.Refusal = &trust.Refusal{Code: trust.NotNow, Text: "the cluster could not note the node's key: ask again"}
		n.log.Warn("an enrolment could not be answered", "peer", asked.NodeID, "err", err)
	}
	return out
}

// bindNode binds a node's id to its key, unless it is bound so already.
func (n *Node) bindNode(ctx context.Context, node string, key [32]byte) error {
	if info, known := n.table.NodeInfo(node); known && info.Key == key && !info.Revoked {
		return nil
	}
	r, err := n.commit(ctx, &placement.BindNode{NodeID: node, Key: key})
	switch {
	case err != nil:
		return err
	case r.Outcome == placement.Denied:
		return n.denied(node)
	case r.Outcome != placement.Done:
		return placement.ErrFull
	}
	return nil
}

func (n *Node) voterAddrs() (addrs []string) {
	for _, s := range n.replica.Load().Servers() {
		if addr := n.addrOf(nodeOf(s.ID)); s.Voter && addr != "" && len(addrs) < trust.MaxVoters {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}
