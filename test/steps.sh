#!/bin/bash
# Runs stages of make targets, continues after a failure, and ends with the totals of the logs that logged.sh has written.
# With --append, the totals include the logs of the previous run.
#
#   steps.sh [--append] 'ARGUMENTS OF MAKE'...
set -u
if [ "$1" = --append ]; then shift; else rm -rf .build/logs; fi
status=0
for stage in "$@"; do
	# shellcheck disable=SC2086 # a stage has several words
	make --keep-going --silent $stage || status=1
done
# Go reports each test, and Node its sums. A failure outside of any test, such as that of a build, counts once.
cat .build/logs/*.log 2>/dev/null | awk -v status=$status '
	/^--- PASS/ { passed++ }
	/^--- FAIL/ { failed++ }
	/^--- SKIP/ { skipped++ }
	/^(#|ℹ) pass [0-9]+$/ { passed += $3 }
	/^(#|ℹ) (fail|cancelled) [0-9]+$/ { failed += $3 }
	/^(#|ℹ) skipped [0-9]+$/ { skipped += $3 }
	END { printf "%d passed, %d failed, %d skipped\n", passed, failed ? failed : status, skipped }'
exit $status
