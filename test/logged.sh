#!/bin/bash
# Runs a test command, and saves its output in .build/logs/NAME.log. It prints a line for each Go package and JavaScript test,
# and the details after a failure.
#
#   logged.sh NAME COMMAND...
set -u -o pipefail
log=.build/logs/$1.log
rm -rf "$log" "${log%.log}"
mkdir -p .build/logs
echo "== $1"
shift
"$@" 2>&1 | tee "$log" | { grep --line-buffered -E '^(ok|not ok|FAIL|panic:|✔|✖)|^[[:space:]]*--- FAIL' || true; } && exit
grep -vE '^[[:space:]]*(=== (RUN|PAUSE|CONT|NAME)|--- (PASS|SKIP))' "$log" | tail -n 400
grep -E '^(FAIL|not ok|--- FAIL)' "$log" | tail -n 40
echo "The whole output is in $log."
exit 1
