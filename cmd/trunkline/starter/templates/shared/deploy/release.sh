#!/bin/sh
# Moves the build in dist to /opt/game, and makes it the game. Players stay connected, and a build that fails is removed again.
#   sh deploy/release.sh [--back] [--force | flags of 'trunkline rollout']
# --back returns to the previous release instead, and --force stops the old backend without trying the new one.
[ -z "$(tr -cd '\r' <"$0")" ] || exec sh -c "$(sed '1,/CRLF/d' "$0" | tr -d '\r')" "$0" "$@" # in case an editor has saved CRLF
set -eu
fail() { echo "release.sh: $*" >&2; exit 1; }
[ "$(id -u)" = 0 ] || fail "this needs root; run it with sudo"
[ -e /etc/game.env ] || fail "this server is not prepared; run deploy/setup.sh first"
back='' force=''
for flag; do
  shift
  case $flag in
  --back) back=yes ;;
  --force) force=yes ;;
  -h | --help | --help=*) sed -n '2,4s/^# //p' "$0" && exit ;; # 'trunkline rollout' would succeed without a check
  *) set -- "$@" "$flag" ;;
  esac
done
[ "$force" ] || trunkline rollout --help >/dev/null 2>&1 || fail "Trunkline is too old; run deploy/setup.sh with a newer package"
cd "$(dirname "$0")/.."
umask 022
exec 9</opt/game
flock --nonblock 9 || fail "another release is under way"
live=$(basename "$(dirname "$(readlink /opt/game/page)")")
trap 'exit 1' HUP INT TERM PIPE

if [ "$back" ]; then
  cd /opt/game/releases
  new=$(printf '%s\n' * | grep -xF -B 1 "$live" | grep -vxF "$live") || fail "there is no earlier release"
  if systemctl is-active --quiet "game@$new"; then # rooms still need its version
    trap 'trunkline drain --cancel "$new" >/dev/null' EXIT
  else
    trap 'systemctl disable --quiet --now "game@$new"' EXIT
  fi
else
  for file in dist/server/main.js dist/web/index.html; do
    [ -e $file ] || fail "found no $file in $PWD; run 'npm run build', and copy dist here"
  done
  new=$(date -u +%Y%m%d-%H%M%S)
  dir=/opt/game/releases/$new
  mkdir "$dir"
  trap 'systemctl disable --quiet --now "game@$new"; rm -r "$dir"' EXIT
  cp -rL dist/server dist/web "$dir"
  rm -r dist # or the next upload would inherit its files
  echo '{ "type": "module" }' >"$dir/server/package.json"
  chmod -R a+rX "$dir"
  find "$dir/web" -type f -regex '.*\.\(html\|m?js\|css\|json\|svg\|wasm\|pck\|data\|bin\|glb\|gltf\)' \
    -exec gzip --keep --force --no-name {} +
  find "$dir/web" -name '*.br' -exec touch {} + # the node ignores a copy that is older than its file
  cd /opt/game/releases
fi

# The page also has the assets of the other releases, for players who have another page open.
mkdir -p "$new/page"
for assets in */web/assets; do
  [ ! -d "$assets" ] || cp -rlf "$assets" "$new/page"
done
cp -rlf "$new/web/." "$new/page"

show_log() { journalctl --no-pager --lines 30 --unit "game@$new" >&2 || true; }
is_attached() { trunkline backends --json | grep -q "\"$1\""; }
has_run_steadily() { systemctl is-active --quiet "game@$new" && [ "$(systemctl show --value -p NRestarts "game@$new")" = 0 ]; }
systemctl start "game@$new"
for _ in $(seq 300); do
  if is_attached "$new" || ! has_run_steadily; then break; fi
  sleep 0.1
done
if ! is_attached "$new"; then
  show_log
  fail "the new backend does not start, so the game stays as it was"
fi

# The live release may be down, or between two restarts.
await_live_backend() {
  [ -d "$live/server" ] && systemctl start "game@$live" || return 1
  for _ in $(seq 100); do
    if is_attached "$live"; then return 0; fi
    sleep 0.1
  done
  return 1
}

# From here on, no signal decides which backend stops. The rollout undoes itself if it is interrupted.
trap : HUP INT TERM PIPE
report=/opt/game/rollout.txt
: >$report
if [ "$force" ]; then
  trunkline drain --cancel "$new" >/dev/null
elif ! trunkline rollout "$new" "$@" >$report; then
  trap '' HUP INT TERM PIPE
  show_log
  if grep -qF "\"$new\" is still needed" $report || ! await_live_backend; then
    trap - EXIT
    trunkline drain --cancel "$new" >/dev/null 2>&1 || true
    fail "release $new has failed, but its backend keeps running, because no other can serve all rooms. The page is unchanged." \
      "Deploy a fix, or deploy again with --force"
  fi
  trunkline drain --cancel "$live" >/dev/null 2>&1 || true # in case the rollout was killed
  fail "release $new has failed, so the game stays as it was"
fi

trap - EXIT
trap '' HUP INT TERM PIPE # the rest must not stop halfway
systemctl enable --quiet "game@$new"
ln -sfn "releases/$new/page" ../page.new
mv -T ../page.new ../page
for old in *; do
  [ "$old" = "$new" ] || grep -qF "\"$old\" is still needed" $report || systemctl disable --quiet --now "game@$old"
done
remove() { systemctl is-active --quiet "game@$1" || rm -r "$1"; }
[ ! "$back" ] || remove "$live" # or a later --back could return to it
for old in $(printf '%s\n' * | grep -vx "$new" | head -n -4); do remove "$old"; done
cat $report || true
echo "Release $new is live." || true
