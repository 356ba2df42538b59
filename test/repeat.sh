#!/bin/bash
# Looks for tests that fail only now and then. It runs a package's tests many times, with two copies on each core as the load,
# and prints the output of each run that fails. The default is every package whose code or tests use fake time or goroutines.
# TRUNKLINE_DAY, from 1 to 7, chooses a seventh of those. RUN selects tests by a pattern, and includes those with the tag e2e.
# A package fails if RUN matches none of its tests.
#
#   repeat.sh TIMES [FOLDER...]
set -eu -o pipefail
times=$1
shift
export binary=$PWD/.build/repeat/$$.test
trap 'rm -f "$binary"' EXIT

# shellcheck disable=SC2317 # xargs calls it
run() { # FOLDER
	if out=$(cd "$1" && "$binary" -test.timeout 20m -test.run "${RUN:-}" 2>&1); then
		[[ -n ${RUN:-} && $out == *"no tests to run"* ]] || return 0
	fi
	echo "$out"
	return 1
}
export -f run

tags=-tags=${RUN:+e2e}
folders=$(go list "$tags" -f '{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}' "${@:-./...}")
if [ -z "$folders" ]; then
	echo "These packages have no tests without a tag. Name a test with RUN=PATTERN." >&2
	exit 1
fi

status=0
for folder in $folders; do
	[ $# -gt 0 ] || grep -qE 'synctest|clustertest|memnet|bubble|^\s*go \w|\.(Go|Serve|AfterFunc)\(|httptest\.New\w*Server' "$folder"/*.go || continue
	share=$(($(cksum <<<"${folder#"$PWD"}" | cut -d ' ' -f 1) % 7 + 1))
	[ $# -gt 0 ] || [ "${TRUNKLINE_DAY:-$share}" = $share ] || continue
	go test "$tags" -c -o "$binary" "$folder"
	result=ok SECONDS=0
	seq "$times" | xargs -P $((2 * $(nproc))) -I {} bash -c 'run "$@"' run "$folder" || result=FAIL status=1
	printf '%s\t%s\t%d runs in %ds\n' $result "${folder#"$PWD"/}" "$times" $SECONDS
	[ $result = ok ] || echo "To repeat only this package: make repeat PACKAGES=.${folder#"$PWD"} REPEAT=$times${RUN:+ RUN=$RUN}"
done
exit $status
