package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
)

// hostTimeout is how long each of several hosts has to accept a connection.
const hostTimeout = 5 * time.Second

// hostsPattern splits a URL into the scheme with the credentials, the hosts, and the rest.
var hostsPattern = regexp.MustCompile(`^(postgres(?:ql)?://(?:[^/?]*@)?)([^/?]*)(.*)$`)

// OpenPostgres is like [sql.Open], but follows a failover if the URL lists several hosts, as in
// postgres://USER@db1,db2/game?target_session_attrs=read-write. A driver starts each connection with the first host, even if that is
// unreachable or cannot commit. This pool stays with one host, and tries it last once it has failed a connection, or a statement of a
// [Postgres] bucket has timed out.
func OpenPostgres(driverName, url string) (*sql.DB, error) {
	db, err := sql.Open(driverName, url)
	parts := hostsPattern.FindStringSubmatch(url)
	if err != nil || parts == nil || !strings.Contains(parts[2], ",") {
		return db, err
	}
	defer db.Close()

	opener, ok := db.Driver().(driver.DriverContext)
	if !ok {
		return nil, fmt.Errorf("open the database: the driver %q has no connectors, which several hosts need; use pgx", driverName)
	}
	hosts := &hostRing{driver: db.Driver()}
	for host := range strings.SplitSeq(parts[2], ",") {
		connector, err := opener.OpenConnector(parts[1] + host + parts[3])
		if err != nil {
			return nil, err
		}
		hosts.connectors = append(hosts.connectors, connector)
	}
	return sql.OpenDB(hosts), nil
}

// hostRing connects to its current host, and advances to the next when that fails. It is its own driver, so that a bucket can find it
// through the pool. It is safe for concurrent use.
type hostRing struct {
	driver     driver.Driver      // constant
	connectors []driver.Connector // constant; one for each host

	mu         sync.Mutex
	current    int
	advancedAt time.Time
}

func (r *hostRing) Driver() driver.Driver                 { return r }
func (r *hostRing) Open(name string) (driver.Conn, error) { return r.driver.Open(name) }

func (r *hostRing) Connect(ctx context.Context) (driver.Conn, error) {
	r.mu.Lock()
	first := r.current
	r.mu.Unlock()

	var errs []error
	for i := range r.connectors {
		host := (first + i) % len(r.connectors)
		hostCtx, cancel := context.WithTimeout(ctx, hostTimeout)
		conn, err := r.connectors[host].Connect(hostCtx)
		cancel()
		if err == nil {
			return conn, nil
		}

		errs = append(errs, err)
		if ctx.Err() != nil { // the host has not had its full time
			break
		}
		r.mu.Lock()
		if r.current == host {
			r.advanceLocked()
		}
		r.mu.Unlock()
	}
	return nil, errors.Join(errs...)
}

func (r *hostRing) advanceLocked() {
	r.current = (r.current + 1) % len(r.connectors)
	r.advancedAt = time.Now()
}

// leaveHost makes a pool from OpenPostgres try its current host last, after a statement that began at start has failed. A former primary
// that nobody has demoted still looks writable, but its commits wait forever for a standby.
func leaveHost(db *sql.DB, start time.Time) {
	r, ok := db.Driver().(*hostRing)
	if !ok {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if start.After(r.advancedAt) { // an older statement may have run on another host
		r.advanceLocked()
	}
}
