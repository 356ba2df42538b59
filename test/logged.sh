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
grep -vE '^[[:space:]]*(=== (RUN|PAUSE|CONT|NAME)|--- (PASS|SKIP))' "$log" | tail -n 200
# Parallel tests mix their lines, so the first ones of each failed test are repeated together.
awk 'NR == FNR { if ($1 == "---" && $2 == "FAIL:") failed[$3]; next }
	$1 == "===" { test = $3; next }
	/^    [^-]/ && test in failed && shown[test]++ < 30 { print "FAIL " test ":" $0 }' "$log" "$log"
# A test that has raced names only the fact. The first report has the two accesses.
sed -n '/^WARNING: DATA RACE/,/^Goroutine /{/^Goroutine /q;p}' "$log"
grep -E '^(FAIL|not ok|--- FAIL)' "$log" | tail -n 40
# A test that hangs has no line of its own. The timeout names it, and the stacks show where it waits.
sed -n '/^panic: test timed out/,/^$/p' "$log"
sed -n '/^panic: test timed out/,/^FAIL/p' "$log" | grep -oE '[^[:space:]]+_test\.go:[0-9]+' | sort | uniq -c | head -n 30
echo "The whole output is in $log."
exit 1
