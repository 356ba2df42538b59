#!/bin/sh
# Starts a node and both backends of the whiteboard. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

start_node
go build -o bin/ ./examples/whiteboard
background node examples/whiteboard/backend.mjs
background bin/whiteboard

echo "Open file://$PWD/examples/whiteboard/page.html in two windows, and draw."
echo "The page names its backend's process. Stop that process with kill -9, and keep drawing."
wait $trunkline
