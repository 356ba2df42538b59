#!/bin/sh
# Starts a node, the arena's backend and a C# bot on Mono. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

require mcs "Mono (on Debian: 'apt install mono-mcs')"
start_node
background node examples/arena/backend.mjs
mcs -out:bin/bot.exe examples/unity/TrunklineClient.cs examples/unity/Bot.cs
background mono bin/bot.exe

echo "Open file://$PWD/examples/arena/page.html to play against the bot."
wait $trunkline
