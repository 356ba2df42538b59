package deploy

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/system/usertext"
)

const (
	storePrefix = "game"
	// storeDirectory has the rooms of a host that an older project's setup.sh has prepared.
	storeDirectory = "/var/lib/game"
)

// database is a PostgreSQL database for the game's store.
type database struct {
	url         *url.URL
	certificate string // of its CA, unless the hosts have that
	server      *host  // nil unless the deploy runs it
}

// locationParameters are the parameters of a URL that can select another server, database or schema.
var locationParameters = []string{"host", "hostaddr", "port", "dbname", "search_path", "options"}

var errDatabaseURL = errors.New("invalid DATABASE_URL: use postgres://USER:PASSWORD@HOST:PORT/DATABASE, " +
	"and percent-encode any of @ / ? # % in the password")

func parseDatabaseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	// An @ after the host belongs to an unescaped password, whose parts must not appear in messages.
	if err != nil || u.Scheme != "postgres" && u.Scheme != "postgresql" || u.Hostname() == "" || strings.Contains(u.Path+u.Fragment, "@") {
		return nil, errDatabaseURL
	}
	if _, err := url.ParseQuery(u.RawQuery); err != nil || u.User == nil && strings.Contains(u.RawQuery, "@") {
		return nil, errDatabaseURL
	}
	return u, nil
}

// userDatabase returns the database at the user's URL. The hosts get a copy of the file in its sslrootcert.
func userDatabase(text, project string) (*database, error) {
	u, err := parseDatabaseURL(text)
	if err != nil {
		return nil, err
	}
	d := &database{url: u}
	if file := u.Query().Get("sslrootcert"); file != "" && file != "system" {
		if !filepath.IsAbs(file) {
			file = filepath.Join(project, file)
		}
		pem, err := usertext.ReadPEM(file)
		if err != nil {
			return nil, fmt.Errorf("read the sslrootcert of DATABASE_URL, which must be a file on this computer: %w", err)
		}
		d.certificate = string(pem)
	}
	return d, nil
}

// ownDatabase returns the database that the deploy runs on a host. It has no password or certificate until it is set up.
func ownDatabase(server *host) *database {
	address := netip.AddrPortFrom(server.address, databasePort).String()
	return &database{url: &url.URL{Scheme: "postgres", Host: address, Path: "/game", RawQuery: "sslmode=verify-full"}, server: server}
}

// setUp installs and starts the deploy's own database, and admits exactly the fleet's hosts.
func (d *database) setUp(f *fleet) error {
	listen := "localhost"
	var clients []string
	for _, h := range f.where(func(h *host) bool { return h != d.server }).hosts {
		listen, clients = "*", append(clients, netip.PrefixFrom(h.address, h.address.BitLen()).String())
	}

	f.say("%s: setting up PostgreSQL", d.server)
	out, err := d.server.run(append([]string{"set_up_database", strconv.Itoa(databasePort), d.server.address.String(), listen}, clients...)...)
	if err != nil {
		return d.server.wrap(err)
	}
	password, certificate, _ := strings.Cut(out, "\n")
	d.url.User, d.certificate = url.UserPassword("game", password), certificate+"\n"
	return f.each(d.checkReachable)
}

func (d *database) checkReachable(h *host) error {
	u := d.urlFor(h)
	return h.canReach(u.Hostname(), cmp.Or(u.Port(), "5432"), "open")
}

// certificatePath depends on the content, so that backends with an earlier URL keep their file.
func (d *database) certificatePath() string {
	return fmt.Sprintf("/etc/game/database-%.6x.crt", sha256.Sum256([]byte(d.certificate)))
}

// urlFor returns the URL for a host's backends. The database's own host uses loopback, because a NAT may not loop back to it.
func (d *database) urlFor(h *host) *url.URL {
	u := *d.url
	if h == d.server {
		u.Host = net.JoinHostPort("127.0.0.1", u.Port())
	}
	if d.certificate != "" {
		query := u.Query()
		query.Set("sslrootcert", d.certificatePath())
		u.RawQuery = strings.NewReplacer("%2F", "/", "+", "%20").Replace(query.Encode())
	}
	return &u
}

func isLoopback(name string) bool {
	address, err := netip.ParseAddr(name)
	return strings.EqualFold(name, "localhost") || err == nil && address.IsLoopback()
}

// storeLocation is where a host's backends save their rooms.
type storeLocation struct {
	host *host
	url  *url.URL // nil for storeDirectory
}

// recordedStore returns the location in a host's variables. It has none before its first release, when its URL may still be corrected.
func recordedStore(h *host) (l storeLocation, found bool, err error) {
	l.host = h
	if h.env == "" || len(h.releases) == 0 {
		return l, false, nil
	}
	if text := h.env.get("DATABASE_URL"); text != "" {
		l.url, err = parseDatabaseURL(text)
	}
	if err != nil {
		return l, false, h.wrap(fmt.Errorf("/etc/game.env: %w", err))
	}
	return l, true, nil
}

// String is equal for equal locations, and has no credentials.
func (l storeLocation) String() string {
	if l.url == nil {
		return fmt.Sprintf("the directory %s on %s", storeDirectory, l.host.address)
	}
	name := strings.ToLower(l.url.Hostname())
	if isLoopback(name) {
		name = l.host.address.String()
	}
	database := cmp.Or(strings.TrimPrefix(l.url.Path, "/"), l.url.User.Username())
	text := fmt.Sprintf("the database %q at %s", database, net.JoinHostPort(name, cmp.Or(l.url.Port(), "5432")))
	for _, key := range locationParameters {
		if value := l.url.Query().Get(key); value != "" {
			text += fmt.Sprintf(" with %s=%q", key, value)
		}
	}
	return text
}

// forCopy returns the location for the command line of 'trunkline store copy', and a line for its password file.
func (l storeLocation) forCopy() (address, prefix, passwordLine string) {
	if l.url == nil {
		return storeDirectory, "", ""
	}
	u, query := *l.url, l.url.Query()
	password, _ := u.User.Password()
	password = cmp.Or(query.Get("password"), password)
	query.Del("password")
	u.User, u.RawQuery = url.User(u.User.Username()), strings.ReplaceAll(query.Encode(), "+", "%20")

	fields := []string{u.Hostname(), cmp.Or(u.Port(), "5432"), "*", cmp.Or(u.User.Username(), "*"), password}
	for i, field := range fields {
		fields[i] = strings.NewReplacer(`\`, `\\`, ":", `\:`).Replace(field)
	}
	return u.String(), storePrefix, strings.Join(fields, ":") + "\n"
}
