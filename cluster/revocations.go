package cluster

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/placement"
)

// ShareRecords is the first part of the name of each share link's record, which is shares/APP/ID. Deleting the record revokes the link.
const ShareRecords = "shares"

// AppSecrets lists the secrets that an app accepts after a restore or a recovery.
type AppSecrets struct {
	App          string   `json:"appId"`
	Name         string   `json:"name,omitempty"`
	Fingerprints []string `json:"secrets"`
	// IsCurrent means that they come from a newer table than the snapshot's. Otherwise an operator may have removed some since.
	IsCurrent bool `json:"current"`
}

// RevocationsReport says what a restore knows about the revocations since its snapshot.
type RevocationsReport struct {
	// KeptFrom is the data directory whose access rules and revocations the restore keeps, or "" if none has a newer table.
	KeptFrom string       `json:"revocationsFrom,omitempty"`
	Secrets  []AppSecrets `json:"appSecrets,omitempty"`
}

// stoppedTable is the table in the data directory of a stopped node.
type stoppedTable struct {
	dir string
	*placement.Table
}

// readStoppedTables returns the intact tables in the data directories that a restore replaces.
func readStoppedTables(cfg RestoreConfig) (tables []stoppedTable, err error) {
	dirs := slices.Clone(cfg.PreviousDataDirs)
	if isDataDir(cfg.DataDir) {
		dirs = append(dirs, cfg.DataDir)
	}
	for _, dir := range dirs {
		if !isDataDir(dir) {
			return nil, fmt.Errorf("%s is not the data directory of a node; check --previous-data-dir", dir)
		}
		o, err := openOffline(dir)
		if err != nil {
			return nil, err
		}
		table, err := o.readTable()
		o.dir.close()
		if err == nil {
			tables = append(tables, stoppedTable{dir, table})
		} else if !isTableLost(err) {
			return nil, fmt.Errorf("read the table in %s: %w", dir, err)
		}
	}
	return tables, nil
}

func isDataDir(root string) bool { return (&dataDir{root: root}).has(nodeDir, stateFile) }

func isTableLost(err error) bool {
	return errors.Is(err, consensus.ErrCorrupt) || errors.Is(err, errNoTable) || errors.Is(err, placement.ErrLevel)
}

func (o *offlineNode) readTable() (*placement.Table, error) {
	if o.old != nil || o.lacksTable() {
		return nil, errNoTable
	}
	return consensus.ReadTable(o.config())
}

// newestSuccessor returns the newest of the tables that continue the snapshot's. It reports false if there is none.
func newestSuccessor(saved *placement.Table, tables []stoppedTable) (stoppedTable, bool) {
	tables = slices.DeleteFunc(slices.Clone(tables), func(t stoppedTable) bool {
		return !isSameCluster(saved, t.Table) || comparePositions(t.Table, saved) < 0
	})
	if len(tables) == 0 {
		return stoppedTable{}, false
	}
	return slices.MaxFunc(tables, func(a, b stoppedTable) int { return comparePositions(a.Table, b.Table) }), true
}

// isSameCluster tells a cluster from a new one with the same name, cluster secret and app IDs. A restore or a recovery changes the
// incarnation, but keeps the token keys, which are random.
func isSameCluster(a, b *placement.Table) bool {
	return a.Cluster().Incarnation == b.Cluster().Incarnation || slices.ContainsFunc(a.Keys(), func(key placement.Key) bool {
		other, _ := b.Key(key.ID)
		return other.Public == key.Public
	})
}

func comparePositions(a, b *placement.Table) int {
	return cmp.Or(cmp.Compare(a.Generation(), b.Generation()), cmp.Compare(a.Index(), b.Index()))
}

// listSecrets returns the secrets of each listed app of saved. They are those in current, if that has the app.
func listSecrets(saved, current *placement.Table) (list []AppSecrets) {
	for _, app := range saved.Apps() {
		entry := AppSecrets{App: app.ID.String(), Name: app.Settings.Name}
		if newer, _ := current.App(app.ID); newer.Listed {
			app = newer
			entry.IsCurrent = true
		}
		for _, secret := range app.Secrets {
			entry.Fingerprints = append(entry.Fingerprints, hex.EncodeToString(secret.Hash[:]))
		}
		if app.Listed {
			list = append(list, entry)
		}
	}
	return list
}

// keepRevocations returns the commands that apply the revocations in current to saved, whose leases must have ended by then.
func keepRevocations(saved, current *placement.Table) []placement.Command {
	edits := slices.Concat(
		keepCredentials(saved, current), keepRoutes(saved, current), keepBans(saved, current),
		keepRevokedNodes(saved, current), keepRevokedShares(saved, current),
	)

	level := saved.Level()
	for _, edit := range edits {
		level = max(level, placement.LevelOf(edit))
	}
	if level == saved.Level() {
		return edits
	}
	return append([]placement.Command{&placement.RaiseLevel{Level: level}}, edits...)
}

// keepCredentials keeps each app's secrets, and the login methods that an operator has set. That includes the added ones, because they
// replace the removed ones.
func keepCredentials(saved, current *placement.Table) (edits []placement.Command) {
	for _, app := range saved.Apps() {
		newer, _ := current.App(app.ID)
		isSame := slices.Equal(app.Secrets, newer.Secrets) && bytes.Equal(app.Settings.PinnedLogin, newer.Settings.PinnedLogin)
		if !newer.Listed || app.Listed && isSame {
			continue
		}
		set := placement.SetApp{App: app.ID, Expect: app.Version, Secrets: newer.Secrets, Settings: app.Settings}
		set.Settings.PinnedLogin = newer.Settings.PinnedLogin
		edits = append(edits, set.Command())
	}
	return edits
}

// keepRoutes keeps the current routes, because adding, changing or deleting one can each close a way into an app's rooms. An app that was
// deleted returns with its own routes, unless another app has taken their hosts.
func keepRoutes(saved, current *placement.Table) (edits []placement.Command) {
	for _, route := range saved.Routes().All {
		if _, isTaken := current.Routes().Rival(route.App, route.Host); isTaken || current.IsListed(route.App) {
			edits = append(edits, &placement.DeleteRoute{App: route.App, Host: route.Host})
		}
	}
	for _, route := range current.Routes().All {
		if _, hasApp := saved.App(route.App); hasApp {
			edits = append(edits, &placement.PutRoute{Route: route})
		}
	}
	return edits
}

func keepBans(saved, current *placement.Table) (edits []placement.Command) {
	now := time.Now().Unix()
	for _, ban := range saved.Bans(func(b placement.Ban) bool { return !b.ActiveAt(now) }) {
		// Expired bans count against the limit, so the newer bans may need the slots that the cluster has freed.
		if newer, _ := current.ActiveBan(ban.App, ban.User, now); newer.User == "" {
			edits = append(edits, &placement.RemoveBan{App: ban.App, User: ban.User})
		}
	}

	for _, ban := range current.Bans(func(placement.Ban) bool { return true }) {
		_, hasApp := saved.App(ban.App)
		if older, _ := saved.ActiveBan(ban.App, ban.User, now); !hasApp || older.Expires >= ban.Expires {
			continue
		}
		edits = append(edits, &placement.PutBan{Ban: ban})
	}
	return edits
}

func keepRevokedNodes(saved, current *placement.Table) (edits []placement.Command) {
	for _, node := range current.NodeInfos() {
		if !node.Revoked {
			continue
		}
		if _, known := saved.NodeInfo(node.Node); !known {
			edits = append(edits, &placement.BindNode{NodeID: node.Node, Key: cmp.Or(node.Key, [32]byte{1})}) // the key must not be zero
		}
		edits = append(edits, &placement.Revoke{NodeID: node.Node, At: time.Now().Unix()})
	}

	// The removal of a revoked node leaves no trace but its missing token keys. A table that has not seen all of a node's starts lacks
	// keys for another reason.
	for _, key := range saved.Keys() {
		older, _ := saved.NodeInfo(placement.NodeOfKey(key.ID))
		newer, known := current.NodeInfo(older.Node)
		if _, hasKey := current.Key(key.ID); known && newer.Boot >= older.Boot && !hasKey {
			edits = append(edits, &placement.RemoveKey{ID: key.ID})
		}
	}
	return edits
}

func keepRevokedShares(saved, current *placement.Table) (edits []placement.Command) {
	for _, app := range saved.Apps() {
		for _, name := range saved.Records(path.Join(ShareRecords, app.ID.String())) {
			if _, exists := current.Record(name); !exists {
				edits = append(edits, &placement.DeleteRecords{Name: name})
			}
		}
	}
	return edits
}
