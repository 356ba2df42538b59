package bubble

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/alecthomas/kong"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/memnet"
)

// NewRunner gives a node on a loopback address a host of its own.
func (s *simulator) NewRunner(n *harness.Node) harness.Runner {
	if n.Host != nil {
		return &runner{simulator: s, node: n, host: n.Host.Memory}
	}
	return &runner{simulator: s, node: n, host: s.loopback.Network().Host(n.IP, n.IP)}
}

// Disk returns the disk of a running node's Raft log. Its faults end with the process.
func Disk(n *harness.Node) *clustertest.Disk { return n.Runner().(*runner).machine.disk }

// Sockets returns the number of sockets that a running node has open.
func Sockets(n *harness.Node) int { return n.Runner().(*runner).machine.Sockets() }

// runner takes the place of the binary for one node.
type runner struct {
	*simulator
	host    *memnet.Host
	node    *harness.Node
	machine machine // of the last start
}

// machine is what server.Serve finds in its context.
type machine struct {
	*memnet.Process
	disk *clustertest.Disk
}

func (m machine) OpenLog(path string, size int64) (cluster.File, error) {
	return m.disk.Open(path, size)
}

// commands has the commands of trunkline that run a node.
type commands struct {
	Serve struct{ server.Config }    `cmd:""`
	Dev   struct{ server.DevConfig } `cmd:""`
}

// Start implements harness.Runner.
func (r *runner) Start(args []string, log *os.File) harness.Program {
	var c commands
	harness.Check(r.t, c.parse(slices.Concat(args, []string{"--admin-addr", r.node.Admin})))

	p := newProgram(r.host, log)
	r.machine = machine{p.sockets, new(clustertest.Disk)}
	ctx := fakenet.WithHost(p.ctx, r.machine)
	stop := make(chan os.Signal, 2)
	p.Notify(stop, syscall.SIGTERM)
	process := server.Process{
		Version: "bubble", Stdout: log, Log: p.Log(), LogLevel: new(slog.LevelVar), Stop: stop,
		CacheDir: func() (string, error) { return r.dir, nil },
	}

	if args[0] == "dev" {
		harness.Check(r.t, c.Dev.Check())
		r.run(p, func() error { return server.Dev(ctx, &c.Dev.DevConfig, process) })
		return p
	}

	cfg, disk := &c.Serve.Config, r.machine.disk
	harness.Check(r.t, cfg.CheckServe())
	cfg.DataDir = r.currentDataDir()
	p.cutDisk = func() {
		r.replaceDataDir(os.DirFS(cfg.DataDir))
		disk.Heal()
	}
	r.run(p, func() error { return server.Serve(ctx, cfg, process) })
	return p
}

// parse applies the defaults of `trunkline dev`, which the flags have in their tag "dev".
func (c *commands) parse(args []string) error {
	parser := kong.Must(c)
	for _, command := range parser.Model.Children {
		for _, flag := range command.Flags {
			if command.Name == "dev" && flag.Tag.Has("dev") {
				flag.Default, flag.HasDefault = flag.Tag.Get("dev"), true
			}
		}
	}
	_, err := parser.Parse(args)
	return err
}

// currentDataDir returns the directory to which the node's DataDir links. Each start gets its own, because the goroutines of a killed
// node keep writing to theirs.
func (r *runner) currentDataDir() string {
	if dir, err := os.Readlink(r.node.DataDir); err == nil {
		return dir
	}
	return r.replaceDataDir(nil)
}

// replaceDataDir links the node's DataDir to a new directory, which has a copy of the files, if any.
func (r *runner) replaceDataDir(files fs.FS) string {
	dir, err := os.MkdirTemp(r.dir, r.node.Name+"-")
	if err == nil && files != nil {
		err = copyPrivately(dir, files)
	}
	if err == nil {
		_ = os.Remove(r.node.DataDir)
		err = os.Symlink(dir, r.node.DataDir)
	}
	if err != nil {
		r.t.Errorf("replace the data directory of %s: %v", r.node.Name, err)
	}
	return dir
}

// copyPrivately is like os.CopyFS, but sets the permissions that a node demands of its files.
func copyPrivately(dir string, files fs.FS) error {
	return fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.MkdirAll(filepath.Join(dir, path), 0o700)
		}
		data, err := fs.ReadFile(files, path)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(dir, path), data, 0o600)
	})
}
