package cluster

import (
	"errors"
	"fmt"
	"strings"

	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
)

// RecordsReport tells how a restore treats a snapshot's encrypted records: how many it encrypts again, which are unreadable or untested,
// and whether the node adopts the old key file.
type RecordsReport struct {
	// Reencrypted counts the records that only RestoreConfig.OldKeyFile can decrypt.
	Reencrypted int `json:"reencrypted,omitempty"`
	// Unreadable lists the records that no key file can decrypt. They stay in the table, where they count as missing.
	Unreadable []SealedRecord `json:"unreadable,omitempty"`
	// Unchecked lists all encrypted records of the snapshot if the node's key file is unknown, so that none could be tested.
	Unchecked []SealedRecord `json:"unchecked,omitempty"`
	// AdoptedOldKeyFile means that a new data directory runs with RestoreConfig.OldKeyFile, which undoes every later rotation.
	AdoptedOldKeyFile bool `json:"adoptedOldKeyFile,omitempty"`
}

// SealedRecord holds the name of an encrypted record, and the ID of the secret that has encrypted it.
type SealedRecord struct {
	Name   string      `json:"name"`
	Secret trust.KeyID `json:"secret"`
}

// SealedRecords returns the snapshot's encrypted records, except the invites, which a restore deletes.
func SealedRecords(info SnapshotInfo) []SealedRecord {
	_, report := restoreKeys{}.reencrypt(info.Records)
	return report.Unchecked
}

// restoreKeys holds the two key files of a restore: the node's current one, and the one from the time of the snapshot. Either may be nil.
type restoreKeys struct {
	current, old *trust.Keys
	needsCopy    bool // the data directory is new, and gets a copy of the current key file
}

func loadRestoreKeys(cfg RestoreConfig) (k restoreKeys, err error) {
	dir := dataDir{root: cfg.DataDir}
	if cfg.OldKeyFile != "" {
		k.old, err = trust.LoadKeys(cfg.OldKeyFile)
		if err != nil {
			return k, fmt.Errorf("load --old-key-file: %w", err)
		}
	}

	switch isNew := !dir.has(nodeDir, stateFile); {
	case cfg.KeyFile != "":
		k.current, err = trust.LoadKeys(cfg.KeyFile)
	case HasKeyFile(cfg.DataDir):
		k.current, err = trust.LoadKeys(dir.path(nodeDir, clusterKeyFile))
	case isNew && k.old != nil:
		k.current, k.needsCopy = k.old, true
	case isNew:
		err = fmt.Errorf("%s is not the data directory of a node; check --data-dir, or create it by passing the node's --key-file "+
			"or the backup's key file as --old-key-file", cfg.DataDir)
	case k.old != nil:
		err = errors.New("--old-key-file requires the node's --key-file, because the data directory has no node/cluster.key")
	}
	return k, err
}

// preferKeyFileIn makes a new data directory adopt the key file in a newer one, if it has any, so that dropped secrets stay invalid.
func (k *restoreKeys) preferKeyFileIn(root string) (err error) {
	if k.needsCopy && HasKeyFile(root) {
		k.current, err = trust.LoadKeys((&dataDir{root: root}).path(nodeDir, clusterKeyFile))
	}
	return err
}

// reencrypt returns the commands that seal with the current keys each record of a snapshot that only the old keys open, and a report of
// the re-encrypted, unreadable and untested records. The commands also cancel the snapshot's invites.
func (k restoreKeys) reencrypt(records []placement.Record) (edits []placement.Command, report RecordsReport) {
	report.AdoptedOldKeyFile = k.needsCopy && k.current == k.old
	// Cancel the snapshot's invites, because they may have been used or cancelled since it was saved.
	edits = append(edits, &placement.DeleteRecords{Name: inviteRecordPrefix})
	for _, r := range records {
		if strings.HasPrefix(r.Name, inviteRecordPrefix+"/") {
			continue
		}
		if strings.HasPrefix(r.Name, placement.GuestAppsRecord) || strings.HasPrefix(r.Name, droppedSecretPrefix) { // not encrypted
			continue
		}

		sealed := SealedRecord{r.Name, trust.SealingKeyID(r.Data)}
		if k.current == nil {
			report.Unchecked = append(report.Unchecked, sealed)
			continue
		}

		data, err := k.current.Open(r.Name, r.Data)
		if err == nil {
			continue
		}
		if k.old != nil {
			data, err = k.old.Open(r.Name, r.Data)
		}
		if err != nil {
			report.Unreadable = append(report.Unreadable, sealed)
			continue
		}

		report.Reencrypted++
		edits = append(edits, &placement.PutRecord{Name: r.Name, Data: k.current.Seal(r.Name, data)})
	}
	return edits, report
}
