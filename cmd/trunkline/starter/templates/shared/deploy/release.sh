#!/bin/sh
# Moves the build in dist to /opt/game, and makes it the game. Players stay connected, and a build that cannot start changes nothing.
set -eu
fail() { echo "release.sh: $*" >&2; exit 1; }
[ "$(id -u)" = 0 ] || fail "this needs root; run it with sudo"
[ -e /etc/game.env ] || fail "this server is not prepared; run deploy/setup.sh first"
cd "$(dirname "$0")/.."
for file in dist/server/main.js dist/web/index.html; do
  [ -e $file ] || fail "found no $file in $PWD; run 'npm run build', and copy dist here"
done
umask 022
exec 9</opt/game
flock --nonblock 9 || fail "another release is under way"

new=$(date -u +%Y%m%d-%H%M%S)
dir=/opt/game/releases/$new
mkdir "$dir"
trap 'systemctl disable --quiet --now "game@$new"; rm -r "$dir"' EXIT
trap 'exit 1' HUP INT TERM PIPE
cp -rL dist/server dist/web "$dir"
rm -r dist # or the next upload would inherit its files
echo '{ "type": "module" }' >"$dir/server/package.json"
chmod -R a+rX "$dir"
find "$dir/web" -type f -regex '.*\.\(html\|js\|css\|json\|svg\|wasm\)' -exec gzip --keep --force --no-name {} +

# The page also has the assets of the earlier releases, for players who have an old page open.
cd /opt/game/releases
mkdir "$new/page"
for assets in */web/assets; do
  [ ! -d "$assets" ] || cp -rlf "$assets" "$new/page"
done
cp -rlf "$new/web/." "$new/page"

is_attached() { trunkline backends --json | grep -q "\"$new\""; }
has_run_steadily() { systemctl is-active --quiet "game@$new" && [ "$(systemctl show --value -p NRestarts "game@$new")" = 0 ]; }
systemctl start "game@$new"
for _ in $(seq 60); do
  if is_attached || ! has_run_steadily; then break; fi
  sleep 0.5
done
sleep 2 # a backend may also fail just after it has attached
if ! is_attached || ! has_run_steadily; then
  journalctl --no-pager --lines 30 --unit "game@$new" >&2
  fail "the new backend does not start, so the game stays as it was"
fi

systemctl enable --quiet "game@$new"
trap - EXIT
trap '' HUP INT TERM PIPE # the rest must not stop halfway
ln -sfn "releases/$new/page" ../page.new
mv -T ../page.new ../page
for old in *; do
  [ "$old" = "$new" ] || systemctl disable --quiet --now "game@$old" # its rooms move to the new backend
done
printf '%s\n' * | grep -vx "$new" | head -n -4 | xargs -r rm -r
echo "Release $new is live."
