#!/bin/sh
# Starts a node, the arena's backend and the Godot client. Closing the window stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

godot=${GODOT:-godot3}
require "$godot" "Godot 3, or set GODOT to its path"
start_node
start_arena

echo "Open file://$PWD/examples/arena/page.html for a second player."
ARENA_CA_FILE=$(node -p 'JSON.parse(fs.readFileSync(0)).caFile' <"$ports")
export ARENA_CA_FILE
background "$godot" --path examples/godot
wait $!
