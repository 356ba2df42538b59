#!/bin/sh
# Starts a node and both backends of the whiteboard. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."

echo "Building. The first build takes a few minutes."
go build -o bin/ ./cmd/trunkline ./examples/whiteboard

ports=$(mktemp)
bin/trunkline dev --log-level warn --drain 0s --ports-file "$ports" >/dev/null &
trunkline=$! backends=
trap 'rm "$ports"; kill $backends $trunkline 2>/dev/null' EXIT
trap exit INT TERM
until [ -s "$ports" ]; do
	kill -0 $trunkline 2>/dev/null # exits if the node has failed
	sleep 0.1
done

node examples/whiteboard/backend.mjs &
backends=$!
bin/whiteboard &
backends="$backends $!"

echo "Open file://$PWD/examples/whiteboard/page.html in two windows, and draw."
echo "The page names its backend's process. Stop that process with kill -9, and keep drawing."
wait $trunkline
