#!/bin/bash
# Starts, adds, removes and replaces the nodes of a Terraform configuration. Keys and invites travel by SSH, on standard input.
# macOS has bash 3.2, so lists are lines of text.
set -eu -o pipefail

usage() {
	cat >&2 <<'END'
Run nodes.sh in your configuration directory:

  nodes.sh init KEY-FILE        give the key to the first nodes, which form the cluster
  nodes.sh apply [--yes]        apply the configuration: removed nodes leave first, and new ones get an invite
  nodes.sh replace NODE...      replace machines one at a time, the leader's last
  nodes.sh replace --all
  nodes.sh ssh NODE [COMMAND]   run a command or a shell on a machine; trunkline runs as root

TF is the program (default: tofu, else terraform). WAIT is the limit of each wait in seconds (default: 600).
init waits until the parent zone delegates your zone. DELEGATED=yes skips that, for example for a private zone.
END
	exit 2
}

config=/etc/trunkline/trunkline.yaml
data=/var/lib/trunkline

say() { echo "nodes.sh: $*" >&2; }
fail() { say "$*" && exit 1; }

# await WHAT COMMAND... repeats a command until it succeeds. After WAIT seconds it prints the last output and returns 1.
await() {
	local end=$((SECONDS + ${WAIT:-600}))
	say "waiting for $1"
	shift
	until "$@" >"$work/output" 2>&1; do
		((SECONDS < end)) || { cat "$work/output" >&2 && return 1; }
		sleep 1
	done
}

read_machines() {
	machines=$("$TF" output -json machines) || fail "there is no output 'machines' here: run '$TF apply' in the directory of your configuration"
	names=$(jq -r 'keys[]' <<<"$machines")
}

has() { grep -qxF -e "$2" <<<"$1"; }
known() { has "$names" "$1" || fail "there is no node $1; choose from:" $names; }

# connect NODE [COMMAND] runs ssh. A replaced machine has the old address and a new host key, so keys are stored by the machine's id.
connect() {
	local id target
	read -r id target < <(jq -r --arg name "$1" '.[$name] // empty | "\(.id) \(.user)@\(.address)"' <<<"$machines") || return
	shift
	ssh -o "HostKeyAlias=trunkline-$id" -o StrictHostKeyChecking=accept-new -o CheckHostIP=no -o BatchMode=yes \
		-o ConnectTimeout=10 -o ServerAliveInterval=10 "$target" "$@"
}

# on NODE SCRIPT runs a script as root.
on() { printf '%s\n' "$2" | connect "$1" sudo sh -eu; }
ready() { on "$1" 'trunkline health' >/dev/null 2>&1; }

# find_member EXCEPT sets member to a ready node that is not in a list.
find_member() {
	for member in $names; do
		if ! has "$1" "$member" && ready "$member"; then return; fi
	done
	return 1
}

need_member() {
	find_member "$1" || fail "no remaining node is ready. Check 'operators' and 'nodes.sh ssh NODE trunkline status'. A new cluster needs 'nodes.sh init'"
}

# status FILTER prints a part of the cluster's status.
status() { on "$member" 'trunkline status --json' | jq -r ".cluster | $1"; }

# healthy reports whether all nodes answer, have a lease and follow one leader, and the number of voters is odd.
healthy() {
	local problems
	problems=$(status '.leader as $leader
		| (.nodes[] | select(.error or .draining or .role == "joining" or (.leaseHeld | not) or .leader != $leader)
			| "\(.nodeId): \(.error // "not ready")"),
		(select($leader == "" or (.voters | length) % 2 == 0) | "the voters are changing")') || return
	echo "$problems"
	[ -z "$problems" ]
}

await_health() {
	await "a healthy cluster" healthy || fail "the cluster is not healthy. Replace or remove the nodes above first"
}

await_setup() {
	await "the machine of $1" on "$1" 'test -s /var/lib/trunkline-setup.status' ||
		fail "$1 is unreachable or still installing. Check the machine, your SSH key and 'operators', then try again"
	on "$1" 'grep -qx 0 /var/lib/trunkline-setup.status || ! tail /var/log/trunkline-setup.log' ||
		fail "the installation on $1 has failed. $(remedy "$1")"
}

await_ready() {
	await "the node $1" on "$1" 'trunkline health || ! journalctl -u trunkline -n 10 --no-pager' || fail "$1 is not ready. $(remedy "$1")"
}

remedy() {
	case $verb in
	init) echo "Correct the cause, run '$TF destroy', and begin again" ;;
	*) echo "Correct the cause and run 'nodes.sh replace $1'" ;;
	esac
}

# start NODE SETTINGS [KEY] starts a node. A node that has been started before keeps its settings and its key.
start() {
	on "$1" "
		if ! grep -q '^join:' $config; then
			trunkline config check --config $config >/dev/null
			${3:+rm -f $data/cluster.key; echo '$3' | base64 -d | install -o trunkline -g trunkline -m 600 /dev/stdin $data/cluster.key}
			printf '$2' >>$config
		fi
		systemctl enable --quiet --now trunkline || ! journalctl -u trunkline -n 10 --no-pager" || fail "$1 does not start. $(remedy "$1")"
}

# delegated ZONE fails if a name server of the parent zone does not delegate ZONE. It asks those servers directly, because resolvers
# remember that a name was missing. A server that does not answer tells nothing, and so counts as delegating.
delegated() {
	local parent=$1 servers='' server answer
	while [ -z "$servers" ] && [[ $parent == *.* ]]; do
		parent=${parent#*.}
		answer=$(dig +noall +answer +time=2 +tries=1 "$parent." NS) || return 0
		servers=$(awk -v name="$parent." 'tolower($1) == name && $4 == "NS" { print $5 }' <<<"$answer")
	done

	for server in $servers; do
		answer=$(dig +norecurse +noall +answer +authority +time=2 +tries=1 "@$server" "$1." NS) || continue
		# A server that lacks the delegation answers with its own zone's SOA record, or with the CNAME record of a wildcard.
		if awk '$4 == "SOA" || $4 == "CNAME" { denied = 1 } END { exit !denied }' <<<"$answer"; then
			echo "$server does not delegate $1 yet"
			return 1
		fi
	done
}

# await_delegation keeps the nodes from ordering certificates too early, because Let's Encrypt allows only five failures in an hour.
await_delegation() {
	local zone
	zone=$("$TF" output -raw delegation 2>/dev/null | awk '$4 == "NS" && !found++ { sub(/\.$/, "", $1); print $1 }') || true
	[ -n "$zone" ] && [ -z "${DELEGATED:-}" ] || return 0
	if ! command -v dig >/dev/null; then
		say "dig is missing, so the delegation of $zone is not checked"
		return
	fi
	await "the delegation of $zone" delegated "$zone" ||
		fail "no node was started. Add the records that '$TF output -raw delegation' prints to the parent zone, and try again"
}

init() {
	local name settings
	grep -qs '^trunkline-key ' "$1" || fail "$1 is not a key file: create one with 'trunkline keygen NAME -o FILE'"
	for name in $names; do await_setup "$name"; done
	if find_member ''; then fail "the cluster exists already: 'nodes.sh apply' adds nodes to it"; fi
	await_delegation
	settings=$(jq -r '"join: \(map(.address))\nbootstrap-expect: \(length)"' <<<"$machines")
	for name in $names; do start "$name" "$settings\nkey-file: $data/cluster.key\n" "$(base64 <"$1")"; done
	for name in $names; do await_ready "$name"; done
	need_member ''
	await_health
}

# remove NODES removes nodes from the cluster. Live ones leave one at a time, so the voters always have a majority.
remove() {
	local name dead live
	dead=$(status '.nodes[] | select(.error) | .nodeId')
	live=$(status '.nodes[] | select(.error | not) | .nodeId')
	for name in $1; do
		has "$dead" "$name" || continue
		on "$member" "trunkline force-remove --yes $name"
	done
	for name in $1; do
		has "$live" "$name" || continue
		await_health
		say "$name leaves the cluster"
		# Reset the machine, so that it can be invited again if a failed apply keeps it.
		on "$name" "
			trunkline leave --yes >/dev/null
			sed -i '/^join:/d; /^bootstrap-expect:/d; /^key-file:/d' $config
			systemctl disable --quiet trunkline
			while systemctl is-active --quiet trunkline; do sleep 0.5; done
			systemctl stop trunkline
			rm -rf $data/*" ||
			fail "$name could not leave. Try again, or switch its machine off first"
	done
}

# invite starts every machine that is not in the cluster, each with an invite of its own.
invite() {
	local name members word
	members=$(status '.nodes[].nodeId')
	for name in $names; do
		if has "$members" "$name"; then continue; fi
		await_setup "$name"
		word=$(on "$member" 'trunkline invite --ttl 15m --json' | jq -er .invite)
		start "$name" "join: $word\n"
		await_ready "$name"
	done
}

# plan [OPTION] saves a plan. It sets $changes to the changed resources and $going to the nodes to delete.
plan() {
	# sed drops the advice to apply the plan directly, which would delete nodes before they have left.
	"$TF" plan -input=false -out="$work/plan" "$@" | sed '/Saved the plan to/,/ apply "/d' ||
		fail "the plan has failed. Correct the error above and try again"
	changes=$("$TF" show -json "$work/plan" |
		jq '[.resource_changes[] | {address, node: (if .name == "trunkline" then .index else null end), actions: .change.actions}]')
	going=$(jq -r '.[] | select(.node and (.actions | index("delete"))) | .node' <<<"$changes")
}

apply_plan() {
	if [ -n "$going" ]; then # other plans need no SSH yet: they may open the firewall for it
		need_member "$going"
		remove "$going"
	fi
	"$TF" apply -input=false "$work/plan" || fail "the apply has failed. Run 'nodes.sh apply' to continue when the error above is solved"
	read_machines
	need_member "$going"
	invite
}

apply() {
	local name answer=${1:+yes}
	plan
	[ -z "$going" ] || say "this plan DELETES the machines of:" $going
	[ -n "$answer" ] || read -r -p "Type yes to apply this plan: " answer || true
	[ "$answer" = yes ] || fail "nothing was done (--yes skips the confirmation)"
	apply_plan
	# With anycast, the settings list the name servers by address. The cloud may give a released address to another customer.
	for name in $going; do
		if ! has "$names" "$name" && on "$member" "grep -q '[\",]$name=' $config"; then
			say "the nodes still name $name as a name server: run 'nodes.sh replace --all', and update the delegation"
		fi
	done
}

# login NODE [COMMAND] runs the operator's command. Other users than root cannot open the node's admin socket.
login() {
	known "$1"
	case ${2:-} in
	trunkline | trunkline\ *) connect "$1" sudo "${@:2}" ;;
	*) connect "$@" ;;
	esac
}

replace() {
	local name covered order
	[ "$*" != --all ] || set -- $names
	for name; do known "$name"; done
	need_member ''
	covered=$(status '.nodes[].nodeId' && printf '%s\n' "$@")
	for name in $names; do
		has "$covered" "$name" || fail "$name is not in the cluster: run 'nodes.sh apply', or 'nodes.sh replace $name $*'"
	done
	plan >/dev/null
	jq -e 'all(.actions == ["no-op"] or .actions == ["read"])' <<<"$changes" >/dev/null ||
		fail "the configuration has other changes: run 'nodes.sh apply' first"
	# Replace unreachable nodes first, then non-voters, voters and the leader.
	order=$(status . | jq -r '. as $c | $ARGS.positional
		| sort_by([IN($c.nodes[] | select(.error | not) | .nodeId), IN($c.voters[]), . == $c.leader])[]' --args "$@")
	for name in $order; do
		say "replacing $name"
		plan -replace="$(jq -r --arg name "$name" '.[] | select(.node == $name) | .address' <<<"$changes")" >/dev/null
		apply_plan
	done
}

case "$#:$*" in
2:init\ * | 1:apply | '2:apply --yes' | *:replace\ * | *:ssh\ *) verb=$1 && shift ;;
*) usage ;;
esac
[ -n "${TF:-}" ] || { command -v tofu >/dev/null && TF=tofu; } || TF=terraform
for program in "$TF" jq ssh; do command -v "$program" >/dev/null || fail "$program is missing: install it"; done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
read_machines

case $verb in
init) init "$1" ;;
apply) apply "$@" ;;
replace) replace "$@" ;;
ssh) login "$@"; exit ;;
*) usage ;;
esac
on "$member" 'trunkline status'
