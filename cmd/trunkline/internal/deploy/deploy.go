// Package deploy puts a game on the hosts in its deploy.yaml, and inspects it there, over SSH. docs/internals/design/deploy.md explains
// the rules.
//
// A deploy keeps no state of its own. It inspects the hosts, checks everything, and then does the steps that are missing, so running it
// again resumes it.
//
//	deploy.go      the steps, in order
//	file.go        deploy.yaml
//	variables.go   deploy.env, and the hosts' /etc/game.env
//	ssh.go         how ssh reaches a line of the file
//	shell.go       the SSH session that runs the functions in scripts
//	facts.go       what a host reports
//	host.go        one host: its line, its session and its facts
//	connect.go     opening the sessions, and skipping the hosts that are down
//	lock.go        the frame of every command that changes the hosts
//	status.go      the state of a live game, which status_survey.go gathers and the other status_*.go judge
//	fleet.go       all hosts, and the checks that compare them
//	drops.go       the check that the file still has all parts of the game
//	network.go     the DNS records and ports that the game needs
//	names.go       the check of those records
//	packages.go    Trunkline's Debian package, and the oldest version that a host may have
//	settings.go    a node's configuration file
//	nodes.go       starting, joining and restarting nodes
//	location.go    the store's location
//	database.go    the user's database, or the default one
//	copies.go      the hosts that hold a copy of that database
//	etcd.go        the etcd cluster that Patroni needs
//	patroni.go     Patroni, which replicates the database and fails over
//	standby.go     why a copy is not replicating
//	store.go       choosing and setting up the store
//	move.go        moving it
//	app.go         the game's app, and its secret
//	environment.go the variables that backends need
//	tests.go       the game's tests
//	replay*.go     the replay of recorded play on its code, with what access.go provides for server calls
//	build.go       the game's build
//	checkout.go    the check that its checkout has the live commit
//	origin.go      its commit, and who deployed it when
//	history.go     the releases that the hosts keep
//	releases.go    rolling out and publishing a release
//	rollback.go    returning to an earlier one
//	catch_up.go    giving the live one to a host that lacks it
//	current.go     the cluster's record of the hosts that have it
//	partial.go     a deploy while a host is down
//	processes.go   how many processes a release has on a host, and their memory
//	fallback.go    the nodes that a backend uses while its own is down
//	backups.go     the daily backup
//	backup_now.go  taking one on request, which backup_download.go copies to this computer
//	bucket.go      its copy in an S3 bucket
//	in_service.go  the check that all hosts do their jobs, before out_of_service.go drains one and switchover.go moves its primary
//	update.go      system updates and reboots
//	retire.go      removing a host, which file_edit.go also deletes from deploy.yaml
//	restore.go     restoring one, which restore_source.go finds
//	target.go      the hosts that a command for a live game uses
//	admin.go       running an admin command on one of them
//	console.go     forwarding its console
//	logs.go        merging and following their logs; the files logs_*.go read and filter them
//
// The package's goroutines end with the exported call that starts them.
package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
)

// Config describes one deploy, rollback or restore.
type Config struct {
	File        string // the path of deploy.yaml, in the project's directory; deploy.env has the same base name
	DatabaseURL string // from the user's shell
	Package     string // a Debian package, or a clone to build it from

	Upgrade         bool // install the package even on hosts that have Trunkline
	SkipDNSCheck    bool
	SkipTests       bool
	SkipReplay      bool
	SkipCommitCheck bool
	Drop            bool // go on even if the file lacks a part of the live game
	StoreChange     StoreChange
	Force           bool     // stop the old backends without a rollout
	RolloutFlags    []string // for 'trunkline rollout'

	// Progress gets one line at a time, which may contain text from a host.
	Progress func(line string)
	// BuildOutput gets the output of npm and go.
	BuildOutput io.Writer
}

// progress prints a formatted line. It is safe for concurrent use.
type progress func(format string, args ...any)

func (c Config) progress() progress {
	var mu sync.Mutex
	return func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		c.Progress(fmt.Sprintf(format, args...))
	}
}

// Run tests and builds the game, sets up the hosts that need it, and releases it on all of them.
func Run(ctx context.Context, cfg Config) error {
	in, err := readInputs(cfg)
	if err != nil {
		return err
	}
	return withFleet(ctx, cfg, in.file, lockWait, func(ctx context.Context, hosts *fleet) error {
		if err := checkAndTest(ctx, cfg, hosts, in.env.variables); err != nil {
			return fmt.Errorf("%w\nNothing was changed", err)
		}
		d := newDeployment(cfg, hosts, in)
		if err := d.check(ctx); err != nil {
			return fmt.Errorf("%w\nNothing was changed", err)
		}
		if len(hosts.down) > 0 {
			return d.applyPartial()
		}
		return d.apply(ctx)
	})
}

// checkAndTest checks the hosts, so that a missing DNS record does not cost a run of the tests. It then runs those and the replay without
// the hosts' locks, so that they cannot delay a rollback. The hosts may change meanwhile, so the caller must check them again.
func checkAndTest(ctx context.Context, cfg Config, hosts *fleet, production variables) error {
	test := func() error {
		if err := testGame(ctx, cfg, production); err != nil {
			return err
		}
		return replayGame(ctx, cfg, hosts, production)
	}
	if cfg.SkipTests && cfg.SkipReplay {
		return test() // prints that both are skipped
	}
	in, err := readInputs(cfg) // a copy, because the checks fill it in
	if err != nil {
		return err
	}

	var lines []string
	quiet := *hosts
	quiet.say = Config{Progress: func(line string) { lines = append(lines, line) }}.progress()
	if err := newDeployment(cfg, &quiet, in).checkHosts(ctx); err != nil {
		for _, line := range lines {
			hosts.say("%s", line)
		}
		return err
	}
	return hosts.whileUnlocked(test)
}

// inputs are the user's files. The checks complete env and store from what the hosts have.
type inputs struct {
	file  *file
	env   *environment
	store *store
}

func readInputs(cfg Config) (in inputs, err error) {
	if in.file, err = readFile(cfg.File); err != nil {
		return in, err
	}
	if in.env, err = readEnvironment(cfg); err != nil {
		return in, err
	}
	in.store, err = readStore(cfg, in.env)
	return in, err
}

// deployment holds the parts of one Run or Restore.
type deployment struct {
	Config
	fleet    *fleet
	env      *environment
	store    *store
	nodes    *nodes
	releases *releases
	backups  backups
	build    build // set by check
}

func newDeployment(cfg Config, f *fleet, in inputs) *deployment {
	return &deployment{
		Config: cfg, fleet: f, env: in.env, store: in.store,
		nodes: newNodes(f, cfg), releases: newReleases(f, cfg), backups: newBackups(f),
	}
}

// check does everything that can fail without changing a host. That includes the builds.
func (d *deployment) check(ctx context.Context) (err error) {
	if err := d.checkHosts(ctx); err != nil {
		return err
	}
	if len(d.fleet.down) == 0 {
		if err := d.checkBucket(); err != nil {
			return err
		}
	}
	if d.store.former.host != nil && d.StoreChange == MoveStore {
		if err := checkMove(d.fleet, d.store.former); err != nil {
			return fmt.Errorf("check the store to move: %w", err)
		}
	}
	d.fleet.say("Building the game")
	if d.build, err = buildGame(ctx, filepath.Dir(d.File), d.fleet.file.zone, d.BuildOutput); err != nil {
		return err
	}
	if err := d.build.checkSupports(d.store.database); err != nil {
		return fmt.Errorf("check the build: %w", err)
	}
	return d.uploadPackage(ctx)
}

func (d *deployment) checkHosts(ctx context.Context) error {
	if err := d.fleet.checkNotRestoring(); err != nil {
		return err
	}
	if err := d.fleet.each((*host).checkDisk); err != nil {
		return err
	}
	if err := d.checkCommit(ctx); err != nil {
		return err
	}
	if len(d.fleet.down) > 0 {
		return d.checkPartial()
	}
	if err := d.chooseBucket(); err != nil {
		return err
	}
	if err := errors.Join(d.nodes.check(), d.store.choose(d.fleet, d.StoreChange)); err != nil {
		return err
	}
	if err := d.env.findSecret(d.fleet); err != nil {
		return err
	}
	return d.checkNetwork(ctx)
}

func (d *deployment) checkNetwork(ctx context.Context) error {
	needs := network{fleet: d.fleet, hasOwnDatabase: d.store.usesOwnDatabase()}
	err := needs.checkPorts()
	if err != nil || needs.isNew() {
		needs.print()
	}
	if err != nil || d.SkipDNSCheck {
		return err
	}
	return needs.checkRecords(ctx, systemDNS{})
}

func (d *deployment) uploadPackage(ctx context.Context) error {
	return packageSource{path: d.Package, project: filepath.Dir(d.File), output: d.BuildOutput}.upload(ctx, d.fleet, d.nodes.needsPackage)
}

func (d *deployment) apply(ctx context.Context) error {
	if err := d.prepare(); err != nil {
		return err
	}
	if err := d.nodes.converge(ctx); err != nil {
		return err
	}
	wanted, err := d.provide()
	if err != nil {
		return err
	}
	if h := d.fleet.reference; h != nil {
		reportChanges(d.fleet.say, h.env, wanted[h])
	}
	// This precedes the first release, after which the deployment no longer counts as new.
	if err := d.backups.schedule(); err != nil {
		return err
	}
	if err := d.releases.release(d.build, wanted); err != nil {
		if h := d.fleet.reference; h != nil && d.store.copies != nil && h.env.get("DATABASE_URL") != wanted[h].get("DATABASE_URL") {
			d.fleet.say("Warning: the live release does not know all copies of the database, so a failover can stop the game until a deploy succeeds.")
		}
		return err
	}
	d.finish()
	return nil
}

// prepare gives new hosts the programs, and the live release, because a new node serves the web client as soon as it starts.
func (d *deployment) prepare() error {
	if err := d.nodes.install(); err != nil {
		return err
	}
	return d.releases.catchUp()
}

// provide sets up the store and the app. It returns the variables that each host's next release needs.
func (d *deployment) provide() (map[*host]envFile, error) {
	if err := d.store.provide(d.fleet, d.StoreChange, d.env.poolSize(d.fleet)); err != nil {
		return nil, err
	}
	// The secret is saved before the app is created, so that an interruption cannot lose it.
	wanted, err := d.env.provide(d.fleet, d.store.database)
	if err != nil {
		return nil, err
	}
	return wanted, createApp(d.fleet, d.env.variables["APP_SECRET"])
}

func (d *deployment) finish() {
	d.backups.report()
	d.fleet.say("Point an uptime service at %s", d.fleet.file.healthURL())
	d.fleet.say("Play at https://%s", d.fleet.file.domain)
}
