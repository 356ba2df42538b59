#!/bin/bash
# Usage: generate.sh COMMIT BINARY
#
# Writes testdata/COMMIT.tar.gz with the files that BINARY, a build of that release, stores. Needs curl, jq and GNU tar.
set -euo pipefail
release=$1 T=$(realpath "$2") out=$(realpath "$(dirname "$0")")/testdata/$1.tar.gz
work=$(mktemp -d) pids=()
trap 'kill "${pids[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT
umask 077
mkdir "$work/files"
cd "$work/files"

rooms=rooms backends=backends max_rooms=--max-rooms
if [ "$release" = 06d001e9 ]; then rooms=states backends=instances max_rooms=--max-states; fi

retry() {
  for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done
  echo "timed out: $*" >&2
  cat "$work/log" >&2
  exit 1
}
port() { jq -er ".$1[0]" "$work/ports"; }
start() {
  rm -f "$work/ports"
  "$T" serve --config trunkline.yaml --ports-file "$work/ports" "$@" 2>>"$work/log" &
  pids+=($!)
  retry port admin
  TRUNKLINE_ADMIN=http://$(port admin)
  export TRUNKLINE_ADMIN
  retry curl -sf "$TRUNKLINE_ADMIN/readyz"
}
stop() { kill "${pids[@]}"; wait "${pids[@]}"; pids=(); }

secret() { echo "fixture-$1-0123456789abcdef"; }
app() { secret "$1" | tr -d '\n' | sha256sum | cut -c1-64; }
with_secret() { secret "$1" >"$work/secret"; "$T" "${@:2}" --secret-file "$work/secret" >/dev/null; }
has_backend() { "$T" $backends --json | grep "\"$1\""; }
# register APP NAME connects a legacy backend that never reads, and sets fd to its socket.
register() {
  exec {fd}<>"/dev/tcp/$(port tunnel | tr : /)"
  printf '{"appSecret":"%s","storeId":"%s","authInfo":{"anonymous":{"separator":"_"},"nickname":{}}}' "$(secret "$1")" "$2" >&$fd
  retry has_backend "$2"
}
post() { curl -sSf "http://$(port client)/$(app "$1")/$2" "${@:3}"; }
login() { post "$1" "login/$2" -H 'Content-Type: application/json' -d "$3" | jq -er .token; }
create() { post "$1" create -H "Authorization: $(login "$1" anonymous {})" -H 'Content-Type: application/octet-stream' -d x | jq -er .stateId; }

"$T" keygen fixture >cluster.key
# The long times keep the tokens and logins from expiring.
cat >trunkline.yaml <<YAML
node-id: n1
region: eu-west
data-dir: data
key-file: cluster.key
bind-addr: [127.0.0.1]
client-addr: ":0"
tunnel-addr: ":0"
tcp-addr: ":0"
gossip-addr: ":0"
node-addr: ":0"
admin-addr: 127.0.0.1:0
public-url: https://edge.example.com
plain-from: [127.0.0.0/8, "fd00::/8"]
tls: "off"
apps: open
token-ttl: 36500d
login-retention: 36500d
max-message: 64KiB
legacy-grace: 1s
drain: 1s
YAML
if [ "$release" != 06d001e9 ]; then export TRUNKLINE_UDP_ADDR=:0; fi

# The first run ends up in a Raft snapshot, which 'recover' takes.
start
echo '{"anonymous":{"separator":"+"},"nickname":{}}' >"$work/login.json"
with_secret game apps create --name game $max_rooms 500 --max-message 2KiB --login "$work/login.json"
with_secret game-2 apps secret add game
with_secret deleted apps create --name deleted
register game game-old
register unlisted unlisted-old
moved=$(create game)
create game >/dev/null
create unlisted >/dev/null
ann=$(login game nickname '{"nickname":"Ann"}')
stop
"$T" recover --data-dir data --yes >/dev/null

# The second run stays in the log.
start
with_secret quiet apps create --name quiet --greeting
with_secret game-3 apps secret add game
"$T" apps delete deleted --yes >/dev/null
register game game-new
register late late-new
create game >/dev/null
create late >/dev/null
zoe=$(login game nickname '{"nickname":"Zoë"}')
anonymous=$(login game anonymous {})
has_moved() { "$T" where "$moved" --app game --json | grep '"game-new"'; }
echo "$ann" >"$work/token"
# The join moves the room, but only after the recovered node has waited for its former backend.
echo hello | "$T" connect "$moved" --app game --timeout 30s --token-file "$work/token" --url "ws://$(port client)" >/dev/null
retry has_moved
if "$T" users ban --help 2>/dev/null | grep -q -- --reason; then
  "$T" users ban eve --app game --for 36500d --reason spam >/dev/null
  "$T" apps set game --follow-players >/dev/null
  "$T" apps webhook set quiet https://hooks.example.invalid/trunkline --kind joined,left >/dev/null # quiet has no events to send
fi
"$T" snapshot save table.snap >/dev/null

# facts.json has what the release itself reports, under the current field names.
get() { curl -sSf "$TRUNKLINE_ADMIN/v1/$1"; }
jq -n --arg ann "$ann" --arg zoe "$zoe" --arg anonymous "$anonymous" --arg key "$("$T" key status | grep -Ewom1 '[0-9a-f]{16}')" \
  --argjson apps "$(get apps)" --argjson rooms "$(get $rooms | sed -E 's/"epoch": ?([0-9]+)/"epoch":"\1"/g')" '{
    time: (now | todate), key: $key, tokens: [$ann, $zoe, $anonymous],
    apps: [$apps.apps[] | .settings |= (.maxRooms //= .maxStates | del(.maxStates))],
    rooms: [($rooms.rooms // $rooms.states)[] | {
      appId, epoch, room: (.room // .stateId), backend: (.backend // .instance),
      backendName: (.backendName // .storeId), tainted: (.taintedBackendName // .taintedStoreId)
    }]
  }' >facts.json
stop

if [ "$release" = 06d001e9 ]; then # a cluster of a voter and a non-voter
  start --data-dir voter
  with_secret game apps create --name game
  start --data-dir non-voter --node-id n2 --join "$(port node)"
  stop
fi
tar --sort=name --owner=0 --group=0 --numeric-owner -cf - -- * | gzip -9n >"$out"
chmod 644 "$out"
