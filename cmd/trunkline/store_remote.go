package main

import (
	"net/netip"
	"os"
	"regexp"
	"runtime"
	"strings"
)

// This file recognizes the addresses of other tools, so that a backup does not silently go to a local directory of that name.

const connectionKeys = `(host|server|address|data source|port|database|initial catalog|user|user ?id|user ?name|uid|password|pwd|` +
	`ssl ?mode|driver|dsn|provider|endpoint|defaultendpointsprotocol|accountname|accountkey)\s*=`

var (
	// explicitPath matches an absolute path, and one that begins with ./ or ../.
	explicitPath = regexp.MustCompile(`^(/|\.\.?[/\\]|[A-Za-z]:[/\\])`)
	// semicolonPairs matches the connection strings of .NET and ODBC. pgx would take all of one for a host, and print its password.
	semicolonPairs = regexp.MustCompile(`(?i);\s*` + connectionKeys)
	connectionPair = regexp.MustCompile(`(?i)(^|[\s"'])` + connectionKeys)
	// login matches USER:PASSWORD@HOST.
	login = regexp.MustCompile(`[^/\\:]{2,}:.*@`)
	// timestamped matches a name whose first colon is in a time of day, such as backup-2027-01-03T04:00.
	timestamped = regexp.MustCompile(`^([^:@]*([T_ -]|\d{8}))?\d\d?:\d\d(\D|$)`)
	// hostName needs three labels and a common top-level domain, because rooms.backup and game.io are plausible directories.
	hostName = regexp.MustCompile(`(?i)^(([\w-]+\.){2,}|(s3|minio)\.([\w-]+\.)*|[^@]+@([\w-]+\.)+)` +
		`(com|net|org|io|co|cloud|dev|app|tech|eu|us|uk|de|fr|nl|ch|ca|au|jp|cn|ru|br|internal|local|lan|arpa|example|test)\.?$`)
)

// isLocalPath reports whether an address is a path for certain: it exists, or is written as only a path can be.
func isLocalPath(address string) bool {
	_, err := os.Stat(address)
	return !strings.Contains(address, "://") && (err == nil || explicitPath.MatchString(address))
}

// remoteForm names the form of an address that is meant for another machine, or returns "" for a directory.
func remoteForm(address string) string {
	first, _, _ := strings.Cut(strings.ReplaceAll(strings.TrimSpace(address), `\`, "/"), "/")
	_, ipErr := netip.ParseAddr(first[strings.LastIndex(first, "@")+1:])
	isWindows := runtime.GOOS == "windows"
	switch {
	case semicolonPairs.MatchString(address) || connectionPair.MatchString(address):
		return "a connection string"
	case isLocalPath(first), isWindows && strings.Index(first, ":") == 1: // an existing parent, or a drive
		return ""
	case strings.HasPrefix(address, `\\`) && !isWindows:
		return "a Windows share"
	case strings.Contains(first, ":") && !timestamped.MatchString(first), login.MatchString(address):
		return "a remote address"
	case ipErr == nil || hostName.MatchString(first):
		return "a host name"
	}
	return ""
}
