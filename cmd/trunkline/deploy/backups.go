package deploy

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	defaultBackupDays = 7
	// staleAfter allows for the timer's random delay, and for a slow backup.
	staleAfter = 36 * time.Hour

	backupDirectory = "/var/backups/game"
	backupManual    = "https://github.com/trunkline-edge/trunkline/blob/main/docs/operations/backup.md"
)

// backupState is what a host reports about the daily backups.
type backupState struct {
	days      *int     // the setting, if a deploy has recorded one
	names     []string // sorted
	age       time.Duration
	hasFailed bool
	// isSupported means that the host's Trunkline is later than 0.6.0, which neither copies one snapshot nor sets a store aside.
	isSupported bool
}

func parseBackupState(facts map[string]string) backupState {
	s := backupState{
		names:       strings.FieldsFunc(facts["backups"], func(r rune) bool { return r == '\n' }),
		hasFailed:   strings.TrimSpace(facts["backup-state"]) == "failed",
		isSupported: strings.Contains(facts["store-help"], "set-aside"),
	}
	if days, err := strconv.Atoi(strings.TrimSpace(facts["backup-days"])); err == nil {
		s.days = &days
	}
	seconds, _ := strconv.Atoi(strings.TrimSpace(facts["backup-age"]))
	s.age = time.Duration(seconds) * time.Second
	return s
}

// backups schedules the daily backup. The first host makes it, because it has the default database.
type backups struct {
	*fleet
	days *int // nil if an existing deployment has never chosen
}

func newBackups(f *fleet) backups {
	b := backups{f, f.file.backupDays}
	if h := f.first(func(h *host) bool { return h.backups.days != nil }); h != nil {
		b.days = cmp.Or(b.days, h.backups.days)
	}
	hasPublished := func(h *host) bool {
		return slices.ContainsFunc(h.releases, func(r release) bool { return !r.isPending })
	}
	if f.first(hasPublished) == nil {
		b.days = cmp.Or(b.days, new(defaultBackupDays))
	}
	return b
}

func (b backups) schedule() error {
	if b.days == nil {
		return nil
	}
	return b.each(func(h *host) error {
		words := []string{"schedule_backups", strconv.Itoa(*b.days)}
		if h == b.hosts[0] && *b.days > 0 {
			words = append(words, backupProgram(*b.days, h.config.keyFile()), script("game-backup.service"), script("game-backup.timer"))
		}
		return h.call(words...)
	})
}

func backupProgram(days int, keyFile string) string {
	return fmt.Sprintf("# 'trunkline deploy' replaces this file. Run it with 'systemctl start game-backup'.\nset -eu -o pipefail\n%s%smake_backup %d '%s'\n",
		script("session.sh"), script("backup.sh"), days, strings.ReplaceAll(keyFile, "'", `'\''`))
}

// report says how the backups were doing when the deploy began.
func (b backups) report(isUpgraded bool) {
	h := b.hosts[0]
	switch state := h.backups; {
	case b.days == nil:
		b.say("The game has no daily backup. To keep one for a week, add 'backups: %d' to %s.", defaultBackupDays, b.file.path)
	case *b.days == 0:
	case h.hasPackage && !state.isSupported && !isUpgraded:
		b.say("Warning: Trunkline on %s is too old to make consistent backups. Deploy with --upgrade.", h)
	case state.hasFailed:
		b.say("Warning: the last backup failed. On %s, see 'journalctl -u game-backup', and retry with 'systemctl start game-backup'.", h)
	case state.age > staleAfter:
		b.say("Warning: there has been no backup for %.0f hours. On %s, see 'systemctl status game-backup game-backup.timer'.", state.age.Hours(), h)
	default:
		b.say("%s keeps daily backups in %s. Copy them elsewhere: %s", h, backupDirectory, backupManual)
	}
}

const dataDirectory = "/var/lib/trunkline"

func (c nodeConfig) keyFile() string {
	return cmp.Or(c.text("key-file"), path.Join(cmp.Or(c.text("data-dir"), dataDirectory), "node/cluster.key"))
}
