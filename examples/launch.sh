# Functions for the run.sh scripts, which source this file from the top of the clone.

children=

# require PROGRAM PRODUCT exits unless PROGRAM is installed.
require() {
	command -v "$1" >/dev/null && return
	echo "start example: '$1' is missing; install $2" >&2
	exit 1
}

# background COMMAND... runs a command until the script exits.
background() {
	"$@" &
	children="$! $children"
}

# start_node [FLAG...] builds and starts 'trunkline dev'. It sets $trunkline to the process ID and $ports to the path of the ports file.
# shellcheck disable=SC2120 # the flags are optional
start_node() {
	require go "Go 1.27"
	require node "Node 26"
	echo "Building. The first build takes a few minutes."
	go build -o bin/ ./cmd/trunkline

	ports=$(mktemp)
	trap 'rm -f "$ports"; kill $children 2>/dev/null || true' EXIT
	trap exit INT TERM
	background bin/trunkline dev --log-level warn --drain 0s --ports-file "$ports" "$@" >/dev/null
	trunkline=$!
	until [ -s "$ports" ]; do
		kill -0 $trunkline 2>/dev/null || exit 1
		sleep 0.1
	done
}

# start_arena starts one backend of the arena. All of them share a directory for their rooms.
start_arena() {
	mkdir -p "${TMPDIR:-/tmp}/arena"
	background node examples/arena/backend.mjs "${TMPDIR:-/tmp}/arena"
}
