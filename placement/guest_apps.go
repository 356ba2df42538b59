package placement

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/trunkline-edge/trunkline/wire"
)

// Up to 0.8.0, an app that listed no login method allowed guests. This file records which apps date from then, so that they keep their
// guests. It uses records, which every feature level has, so the rule holds from the first upgraded node on.
//
//	guest-apps     one byte: 1 if such a release has run the cluster, which covers the unlisted apps that the table has dropped
//	guest-apps/N   app IDs, 32 bytes each, for N from 0

// GuestAppsRecord is the root of these records. They are not encrypted, so they survive a restore without the old key file.
const GuestAppsRecord = "guest-apps"

const appIDSize = len(wire.AppID{})

func guestAppsPart(n int) string { return GuestAppsRecord + "/" + strconv.Itoa(n) }

// RecordGuestApps returns the commands that record the apps whose login configuration has allowed guests, or none if that has been done.
// They must be committed in order, before the node publishes a token key or creates an app.
func (t *Table) RecordGuestApps(allowedGuests func(login []byte) bool) []Command {
	apps := t.Apps()
	var ids []byte
	for _, app := range apps {
		if allowedGuests(t.Login(app.ID)) {
			ids = append(ids, app.ID[:]...)
		}
	}
	isUpgrade := byte(0)
	if len(apps) > 0 || len(t.Keys()) > 0 {
		isUpgrade = 1
	}

	// Check last, so that the apps and keys above cannot come from a node that has already written the record.
	if _, isRecorded := t.Record(GuestAppsRecord); isRecorded {
		return nil
	}

	var cmds []Command
	for part := range slices.Chunk(ids, MaxRecord/appIDSize*appIDSize) {
		cmds = append(cmds, &PutRecord{Name: guestAppsPart(len(cmds)), Data: part})
	}
	return append(cmds, &PutRecord{Name: GuestAppsRecord, Data: []byte{isUpgrade}})
}

// HasGuestsByDefault reports whether an app may date from a release that allowed guests by default.
func (t *Table) HasGuestsByDefault(app wire.AppID) bool {
	root, isRecorded := t.Record(GuestAppsRecord)
	if !isRecorded {
		return true
	}
	if !t.IsListed(app) {
		return bytes.Equal(root.Data, []byte{1})
	}
	_, _, found := t.findGuestApp(app)
	return found
}

// ForgetGuestApp returns the command that takes an app out of the record, or nil if it is not in there.
func (t *Table) ForgetGuestApp(app wire.AppID) Command {
	part, at, found := t.findGuestApp(app)
	if !found {
		return nil
	}
	rest := slices.Concat(part.Data[:at], part.Data[at+appIDSize:])
	return &PutRecord{Name: part.Name, Expect: part.Version, Data: rest}
}

// findGuestApp returns the record that has the app's ID, and the ID's offset in it.
func (t *Table) findGuestApp(app wire.AppID) (part Record, at int, found bool) {
	for n := 0; ; n++ {
		part, exists := t.Record(guestAppsPart(n))
		if !exists {
			return Record{}, 0, false
		}
		for at := 0; at+appIDSize <= len(part.Data); at += appIDSize {
			if bytes.Equal(part.Data[at:at+appIDSize], app[:]) {
				return part, at, true
			}
		}
	}
}
