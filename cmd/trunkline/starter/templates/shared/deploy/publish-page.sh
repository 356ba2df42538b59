#!/bin/sh
# Makes a built page the one at FOLDER/live, in one step, while a node serves it. compose.yaml runs this.
#   sh deploy/publish-page.sh dist/web FOLDER
set -eu
page=$1 folder=$2
previous=$folder/$(readlink "$folder/live" || true)
new=$(mktemp -d "$folder/build.XXXXXX")

# Players who have an earlier page open may still ask for its assets. Those stay for 30 days after they were last published.
if [ -d "$folder/live/assets" ]; then
  cp -a "$folder/live/assets" "$new"
  find "$new" -type f -mtime +30 -delete
fi
cp -rL "$page/." "$new"
chmod -R a+rX "$new"
find "$new" -type f -iregex '.*\.\(html\|m?js\|css\|json\|svg\|wasm\|pck\|data\|bin\|glb\|gltf\|ttf\|txt\|xml\)' \
  -exec gzip --keep --force --no-name {} +
# The node ignores a compressed copy that is older than its file, and cp has given the files new times in any order.
(cd "$page" && find -L . -name '*.br' -print0) | (cd "$new" && xargs -0r touch)

ln -sfn "$(basename "$new")" "$folder/next"
mv -T "$folder/next" "$folder/live"

# A request may just have opened the previous build.
for build in "$folder"/build.*; do
  [ "$build" = "$new" ] || [ "$build" = "$previous" ] || rm -r "$build"
done
