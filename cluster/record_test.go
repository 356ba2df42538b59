package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
)

// Every node can read a record after CatchUp, and snapshots do not contain the record's plaintext.
func TestRecordIsReadAtEveryNodeAndNowhereElse(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		secret := []byte("a private key")
		if err := c.Leader().Get().PutRecord(t.Context(), "edge.key", secret); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.All() {
			if err := n.Get().CatchUp(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got, ok := n.Get().Record("edge.key"); !ok || !bytes.Equal(got, secret) {
				t.Errorf("%s has %q, %v", n.Name, got, ok)
			}
			var snapshot bytes.Buffer
			if _, err := n.Get().SnapshotSave(&snapshot); err != nil {
				t.Fatal(err)
			}
			if bytes.Contains(snapshot.Bytes(), secret) {
				t.Errorf("a snapshot of %s reveals the record", n.Name)
			}
		}
	})
}

// WaitReplicated waits for all reachable nodes, but not for a dead node.
func TestSpreadRecordIsAtEveryNode(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		dead, from := c.Follower(), c.Leader().Get()
		for _, name := range []string{"a", "b"} {
			if err := from.PutRecord(t.Context(), name, []byte("challenge")); err != nil {
				t.Fatal(err)
			}
			if err := from.WaitReplicated(t.Context()); err != nil {
				t.Fatal(err)
			}
			for _, n := range c.Running() {
				if _, ok := n.Get().Record(name); !ok {
					t.Errorf("%s does not have record %s", n.Name, name)
				}
			}
			if name == "a" {
				dead.Kill()
			}
		}
	})
}

func TestRecordsBeyondTheLimitsAreRejected(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		n := clustertest.Form(t, 1).Leader().Get()
		ctx := t.Context()
		if err := n.PutRecord(ctx, "large", make([]byte, cluster.MaxRecordSize+1)); err == nil || !strings.Contains(err.Error(), "at most") {
			t.Errorf("a record that is too large: %v", err)
		}
		if err := n.PutRecord(ctx, "", nil); err == nil {
			t.Error("a record without a name was stored")
		}
		var err error
		for i := 0; err == nil; i++ {
			err = n.PutRecord(ctx, strings.Repeat("x", i+1), make([]byte, cluster.MaxRecordSize))
		}
		if !errors.Is(err, placement.ErrFull) {
			t.Errorf("the table is full: %v", err)
		}
	})
}

// A waiting node acquires the lock when the holder's lease expires.
//
// Proves rule 28.12.
func TestLockOfADeadNodeEndsWithItsLease(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		dead, other := c.Follower(), c.Leader().Get()
		if err := dead.Get().Lock(t.Context(), "issue"); err != nil {
			t.Fatal(err)
		}
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, n := range []*cluster.Node{dead.Get(), other} { // the holder blocks too, because locks are not reentrant
			if err := n.Lock(short, "issue"); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("Lock of a held lock = %v, want a timeout", err)
			}
		}
		dead.Kill()
		began := time.Now()
		if err := other.Lock(t.Context(), "issue"); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 2*cluster.TimesOf(placement.OneRegion).ExpireAfter {
			t.Errorf("the lock was free after %v", took)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if err := other.Unlock(ended, "issue"); err != nil {
			t.Errorf("unlock after the end of the context: %v", err)
		}
		if err := other.Unlock(t.Context(), "issue"); err != nil {
			t.Errorf("unlock a second time: %v", err)
		}
	})
}

func TestRecordsOutliveTheSecretThatTheyWereEncryptedWith(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		n := clustertest.Form(t, 1).Leader()
		at, ctx := n.Get(), t.Context()
		if err := at.PutRecord(ctx, "edge.key", []byte("a private key")); err != nil {
			t.Fatal(err)
		}
		first := n.Keys().Primary().ID()
		id, err := at.Rotation.Add(ctx, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(at.Rotation.Use(ctx, id), at.Rotation.Drop(ctx, first)); err != nil {
			t.Fatal(err)
		}
		if got, ok := at.Record("edge.key"); !ok || string(got) != "a private key" {
			t.Errorf("after the rotation it is %q, %v", got, ok)
		}
	})
}

func TestDamagedRecordCountsAsMissingAndIsLogged(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		at := c.Leader().Get()
		if err := at.PutUnencrypted(t.Context(), "edge.key", []byte("never encrypted")); err != nil {
			t.Fatal(err)
		}
		if got, ok := at.Record("edge.key"); ok {
			t.Errorf("read %q", got)
		}
		if !strings.Contains(c.Log(), "record=edge.key") {
			t.Error("the log does not name the record")
		}
	})
}

// DeleteRecords and Unlock must not block after Leave. A node calls both if it shuts down while obtaining a certificate.
func TestNodeThatHasLeftDoesNotWaitForRecordsOrLocks(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n := c.Follower()
		defer n.Crash()
		gone, other, ctx := n.Get(), c.Leader().Get(), t.Context()
		if err := errors.Join(gone.Lock(ctx, "issue"), gone.Leave(ctx)); err != nil {
			t.Fatal(err)
		}
		c.WaitUntil("its lease has ended", func() bool { // by then the node has also lost its leader
			_, held := gone.LeaseUntil()
			return !held
		})
		began := time.Now()
		if err := gone.DeleteRecords(ctx, "challenge"); err == nil {
			t.Error("a node that has left deletes records")
		}
		if err := errors.Join(gone.Unlock(ctx, "issue"), other.Lock(ctx, "issue")); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the lock was free after %v", took)
		}
	})
}
