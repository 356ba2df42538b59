#!/bin/bash
# Runs each fuzz target of the module, one on each core.
#
#   fuzz.sh TIME      such as 30s
set -eu -o pipefail
export time=$1 build=$PWD/.build/fuzz

# The fuzzer may report "context deadline exceeded" when its time ends. That is a failure only if it also wrote a failing input.
fuzz() { # FOLDER TARGET
	echo "=== fuzz $2 ($1, $time)"
	out=$(cd "$1" && "$build/$1.test" -test.run '^$' -test.fuzz "^$2\$" -test.fuzztime "$time" -test.fuzzminimizetime 10x \
		-test.parallel 1 -test.fuzzcachedir "$build/$1" 2>&1) && return
	if grep -q "context deadline exceeded" <<<"$out" && ! grep -q "Failing input written" <<<"$out"; then return; fi
	echo "$out"
	return 1
}
export -f fuzz

targets=$(grep -rE '^func Fuzz[A-Z]' --include='*_test.go' --exclude-dir=node_modules -- * | sed -E 's,/[^/]+:func (\w+).*, \1,')
# Only this module is instrumented, so the dependencies come from the build cache.
cut -d ' ' -f 1 <<<"$targets" | sort -u | xargs -I {} go test -c -gcflags='./...=-d=libfuzzer' -o "$build/{}.test" ./{}
xargs -n 2 -P "$(nproc)" bash -c 'fuzz "$@"' fuzz <<<"$targets"
