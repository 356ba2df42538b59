#!/bin/sh
# Starts a node, the arena's backend and a C# bot. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

require dotnet "the .NET SDK 8"
start_node
start_arena
dotnet build examples/unity --artifacts-path bin/unity --disable-build-servers -v quiet
background dotnet bin/unity/bin/Bot/debug/Bot.dll

echo "Open file://$PWD/examples/arena/page.html to play against the bot."
wait "$trunkline"
