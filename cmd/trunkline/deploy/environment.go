package deploy

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/system/usertext"
	"github.com/trunkline-edge/trunkline/wire"
)

// StoreChange says what a deploy may do if the file and DATABASE_URL name another store than the one that the hosts use.
type StoreChange int

const (
	KeepStore   StoreChange = iota // stop
	MoveStore                      // move the rooms, while the backends are stopped
	SwitchStore                    // use the new location, which already has the rooms
)

// minSecret is the length that 'trunkline apps create' requires.
const minSecret = 22

// appID is that of 'trunkline dev', which a web client uses by default. On the hosts, the app has another secret.
var appID = wire.AppIDOf("dev-secret").String()

// environment provides what the backends need: the app, the store, and their variables.
type environment struct {
	path      string        // of deploy.env
	variables variables     // the user's, and from resolve on the app's secret
	database  *database     // nil until resolve, unless the user has one
	copies    *copies       // nil unless the file names any
	base      envFile       // the variables that the user's are added to; empty for those of the hosts
	former    storeLocation // with a nil host unless the store's location changes

	isURLFromShell bool // deploy.env has no DATABASE_URL, but the shell does
}

func readEnvironment(cfg Config) (*environment, error) {
	path := strings.TrimSuffix(cfg.File, filepath.Ext(cfg.File)) + ".env"
	v, err := readVariables(path)
	if err != nil {
		return nil, err
	}

	shellURL := usertext.Trim(cfg.DatabaseURL)
	fileURL, isInFile := v["DATABASE_URL"]
	if isInFile && shellURL != "" && shellURL != fileURL {
		return nil, fmt.Errorf("DATABASE_URL differs between your shell and %s; unset it in your shell, or correct the file", path)
	}

	e := &environment{path: path, variables: v, isURLFromShell: !isInFile && shellURL != ""}
	if text := cmp.Or(fileURL, shellURL); text != "" {
		e.database, err = userDatabase(text, filepath.Dir(path))
	}
	return e, err
}

func (e *environment) usesOwnDatabase() bool { return len(e.database.servers) > 0 }

// resolve chooses the database and the secret, and checks them against what the hosts have.
func (e *environment) resolve(f *fleet, change StoreChange) error {
	if err := e.chooseStore(f, change); err != nil {
		return err
	}
	return e.findSecret(f)
}

func (e *environment) chooseStore(f *fleet, change StoreChange) error {
	if err := e.checkShellURL(f); err != nil {
		return err
	}
	if err := e.chooseDatabase(f); err != nil {
		return err
	}
	if err := e.checkStore(f, change); err != nil {
		return err
	}
	if e.copies != nil {
		return e.copies.check()
	}
	if !e.usesOwnDatabase() {
		if err := f.each(e.database.checkReachable); err != nil {
			return fmt.Errorf("check DATABASE_URL: %w", err)
		}
	}
	return nil
}

// checkShellURL keeps a second game, such as staging or a drill, from getting the DATABASE_URL that the shell has for production.
func (e *environment) checkShellURL(f *fleet) error {
	if !e.isURLFromShell || filepath.Base(e.path) == "deploy.env" {
		return nil
	}
	for _, h := range f.hosts {
		recorded, found, err := recordedStore(h)
		if err != nil || found && e.hasRoomsOf(recorded) {
			return err
		}
	}
	return fmt.Errorf("DATABASE_URL is set in your shell, and the hosts in %s do not use that database; "+
		"unset it, or put it in %s if it is meant for this game", f.file.path, e.path)
}

func (e *environment) chooseDatabase(f *fleet) (err error) {
	if e.database != nil {
		if len(f.file.copies) > 0 {
			return fmt.Errorf("DATABASE_URL is set, and %s has 'database', which is for the deploy's own database; remove one of them", f.file.path)
		}
		return nil
	}
	if e.copies, err = planCopies(f); err != nil {
		return err
	}
	if e.copies != nil {
		e.database = ownDatabase(e.copies.holders.hosts...)
	} else {
		e.database = ownDatabase(f.hosts[0])
	}
	return nil
}

// hasRoomsOf reports whether the chosen database is the one that a host has recorded. An address does not prove that of the deploy's own
// database, because a blank machine may have taken it over.
func (e *environment) hasRoomsOf(recorded storeLocation) bool {
	return recorded.isSameAs(storeLocation{recorded.host, e.database.url}) &&
		(!e.usesOwnDatabase() || slices.ContainsFunc(e.database.servers, recorded.isOn))
}

func (e *environment) checkStore(f *fleet, change StoreChange) error {
	for _, h := range f.hosts {
		recorded, found, err := recordedStore(h)
		if err != nil {
			return err
		}
		if found && !e.hasRoomsOf(recorded) && (e.former.host == nil || h.serial > e.former.host.serial) {
			e.former = recorded
		}
	}

	wanted := storeLocation{f.hosts[0], e.database.url}
	// A move from a blank machine to itself would find no rooms, and succeed.
	if e.former.host != nil && (change == KeepStore || change == MoveStore && e.former.isSameAs(wanted)) {
		return e.storeChangeError(f, wanted)
	}
	f.say("The store is %s", wanted)
	if e.isSinglePointOfFailure(f) && !f.hosts[0].database.wasWarned {
		f.say("  Its host is a single point of failure. To add a standby, see %s#high-availability", databaseManual)
	}
	return nil
}

// isSinglePointOfFailure reports whether the game would survive the loss of the first host, if it were not for the database.
func (e *environment) isSinglePointOfFailure(f *fleet) bool {
	return e.usesOwnDatabase() && e.copies == nil && len(f.hosts) > 1
}

func (e *environment) storeChangeError(f *fleet, wanted storeLocation) error {
	holder := f.first(e.former.isOn)
	switch {
	case e.former.isOwn() && holder == nil:
		return fmt.Errorf(`no listed host has the saved rooms. If their host is lost, bring the game back from its newest backup:
  npm run restore
The rooms were in %s. If that still exists, list its host in %s again.
If %s already has them, run:
  npm run deploy -- --switch-store`, e.former, f.file.path, wanted)
	case holder != nil && e.copies != nil:
		return fmt.Errorf("the saved rooms are on %s; add it to 'database' in %s", holder, f.file.path)
	}
	return fmt.Errorf(`the saved rooms are in %s, but this deploy would use %s.
The store is at DATABASE_URL, or else on the first host. If you did not mean to change it, set DATABASE_URL in %s
as before, or restore the order of the hosts.
To move the rooms, which pauses the game, run:
  npm run deploy -- --move-store
If the new location already has them, run:
  npm run deploy -- --switch-store`, e.former, wanted, e.path)
}

func (e *environment) findSecret(f *fleet) error {
	given, recorded := e.variables["APP_SECRET"], ""
	if f.reference != nil {
		recorded = f.reference.env.get("APP_SECRET")
	}
	if given != "" && given != recorded && (len(given) < minSecret || usertext.PlaceholderKind(given) != "") {
		return fmt.Errorf("%s: APP_SECRET is too short or a placeholder; remove it, or use the output of 'openssl rand -hex 32'", e.path)
	}
	e.variables["APP_SECRET"] = cmp.Or(given, recorded)
	if e.variables["APP_SECRET"] != "" {
		return nil
	}

	e.variables["APP_SECRET"] = rand.Text()
	running := f.first(func(h *host) bool { return h.status.Ready })
	if running == nil {
		return nil
	}
	exists, err := hasApp(running)
	if err == nil && exists {
		err = fmt.Errorf("the cluster already has the app %.12s, and no host has its secret; if it is this game, set APP_SECRET in %s. "+
			"'trunkline apps secret add %.12[1]s' on a host prints a new one", appID, e.path)
	}
	return err
}

func hasApp(h *host) (bool, error) {
	var list admin.AppList
	err := h.query(&list, "apps", "list")
	return slices.ContainsFunc(list.Apps, func(app admin.App) bool { return app.ID == appID && app.Listed }), err
}

// provide sets up the store and the app. It returns the variables that each host's next release needs.
func (e *environment) provide(f *fleet, change StoreChange) (map[*host]envFile, error) {
	if err := e.provideStore(f, change); err != nil {
		return nil, err
	}

	shared := e.inherited(f)
	wanted := map[*host]envFile{}
	for _, h := range f.hosts {
		wanted[h] = shared.with(e.variables).with(e.variablesOf(h, f.file))
	}

	// The secret is saved before the app is created, so that an interruption cannot lose it.
	err := f.each(func(h *host) error {
		switch {
		case len(h.releases) == 0:
			return h.writeEnv(wanted[h])
		case h.env == "": // it first runs the live release, which must not get the changes
			return h.writeEnv(shared.with(e.variablesOf(h, f.file)))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	exists, err := hasApp(f.hosts[0])
	if err == nil && !exists {
		f.say("Creating the app")
		err = f.hosts[0].call("create_app", appID, e.variables["APP_SECRET"])
	}
	return wanted, err
}

// inherited returns the variables that the user's are added to.
func (e *environment) inherited(f *fleet) envFile {
	if e.base == "" && f.reference != nil {
		return f.reference.env
	}
	return e.base
}

func (e *environment) variablesOf(h *host, f *file) variables {
	return variables{"APP_ID": appID, "DATABASE_URL": e.database.urlFor(h).String(), "NODE_URL": tunnelAddress(h, f)}
}

func (h *host) writeEnv(env envFile) error {
	h.env = env
	return h.call("write_file", "/etc/game.env", "600", string(env))
}

// tunnelAddress returns the node's address for a host's backends, or "" for the default of their unit, which is on loopback.
func tunnelAddress(h *host, f *file) string {
	var port string
	for _, text := range h.status.Addresses["tunnel"] {
		address, _ := netip.ParseAddrPort(text)
		port = fmt.Sprint(address.Port())
		switch {
		case !address.Addr().IsLoopback() && !address.Addr().IsUnspecified():
		case port == "7147":
			return ""
		default:
			return net.JoinHostPort("localhost", port)
		}
	}
	if port == "" {
		return ""
	}
	if zone := h.config.text("dns-zone"); zone != "" {
		return net.JoinHostPort(h.nodeID+"."+strings.TrimSuffix(zone, "."), port)
	}
	return net.JoinHostPort(f.domain, port)
}

func (e *environment) provideStore(f *fleet, change StoreChange) error {
	if e.usesOwnDatabase() {
		drainUnlisted(f)
		if err := e.setUpDatabase(f); err != nil {
			return err
		}
	}
	if e.database.certificate != "" {
		err := f.each(func(h *host) error {
			return h.call("write_file", e.database.certificatePath(), "644", e.database.certificate)
		})
		if err != nil {
			return err
		}
	}
	if e.former.host != nil && change == MoveStore {
		return e.moveStore(f)
	}
	return nil
}

func (e *environment) setUpDatabase(f *fleet) (err error) {
	poolSize, _ := strconv.Atoi(e.inherited(f).with(e.variables).get("DATABASE_POOL"))
	connections := connectionLimit(f.backendCount(), max(poolSize, defaultPoolSize))
	if e.copies != nil {
		err = e.copies.setUp(connections)
	} else {
		err = setUpSingleServer(f, f.hosts[0], connections)
	}
	if err != nil {
		return err
	}
	if e.isSinglePointOfFailure(f) {
		if err := f.hosts[0].call("touch", "/etc/game/database/warned"); err != nil {
			return err
		}
	}
	if err := e.database.readCredentials(); err != nil {
		return err
	}
	return f.each(e.database.checkReachable)
}

// drainUnlisted moves the rooms off the backends that are about to lose the database. If that fails, the rooms leave when their commits do.
func drainUnlisted(f *fleet) {
	var list admin.BackendList
	_ = f.hosts[0].query(&list, "backends")
	for _, b := range list.Backends {
		if b.App == appID && !f.isListed(b) && (!b.Draining || b.Standby) {
			f.say("Draining backend %q, whose host is not listed", b.BackendName)
			_ = f.hosts[0].call("trunkline", "drain", "--kind", "backend", "--app", appID, b.BackendName)
		}
	}
}

// checkMove rejects another cluster's store before moveStore has copied its rooms or stopped the game.
func (e *environment) checkMove(f *fleet, change StoreChange) error {
	if e.former.host == nil || change != MoveStore {
		return nil
	}
	from, prefix, password := e.former.forCopy()
	return e.former.host.call("check_move", password, f.cluster().Incarnation, "--store", from, "--prefix", prefix)
}

// moveStore copies the rooms while the game runs, and then stops the backends for the last changes. The two stores keep the move's progress,
// so it can be repeated until every host has the new URL.
func (e *environment) moveStore(f *fleet) error {
	mover := e.former.host
	from, fromPrefix, fromPassword := e.former.forCopy()
	to, toPrefix, toPassword := storeLocation{mover, e.database.urlFor(mover)}.forCopy()
	arguments := []string{fromPassword + toPassword, "--store", from, "--prefix", fromPrefix, "--to", to, "--to-prefix", toPrefix}

	f.say("Copying the saved rooms")
	if err := mover.call(append([]string{"copy_store"}, arguments...)...); err != nil && !strings.Contains(err.Error(), "the source has moved") {
		return err
	}

	f.say("Stopping the backends to finish the move")
	if err := f.each(func(h *host) error { return h.call("systemctl", "stop", "game@*") }); err != nil {
		return err
	}
	if err := mover.call(append([]string{"finish_move"}, arguments...)...); err != nil {
		_ = f.each(func(h *host) error { return h.call("resume_backends") }) // they can start unless the source is closed
		return fmt.Errorf("%w\nRun the same command again to finish the move", err)
	}
	return f.where(func(h *host) bool { return h.env != "" }).each(func(h *host) error {
		if err := h.writeEnv(h.env.with(variables{"DATABASE_URL": e.database.urlFor(h).String()})); err != nil {
			return err
		}
		return h.call("resume_backends")
	})
}
