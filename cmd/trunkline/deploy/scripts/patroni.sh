# shellcheck shell=bash disable=SC2154,SC2016
# Runs the game's PostgreSQL under Patroni.

failover=/etc/game/failover
# This is a copy of the file that the running Patroni has read.
loaded=/run/game-patroni.loaded

# Prints the major version and the system identifier of the host's data.
describe_data() {
  for data in /var/lib/postgresql/*/game; do
    [ -s "$data/global/pg_control" ] || continue
    version=$(<"$data/PG_VERSION")
    echo "$version $("/usr/lib/postgresql/$version/bin/pg_controldata" "$data" | sed -n 's/^Database system identifier: *//p')"
    return
  done
}

# install_patroni VERSION
install_patroni() {
  install_unstarted patroni patroni python3-etcd
  [[ -x /usr/lib/postgresql/$1/bin/initdb || -n $(apt-cache madison "postgresql-$1") ]] ||
    fail "the database needs PostgreSQL $1, which apt does not offer here; use the same release of Debian or Ubuntu on its hosts"
  install_postgres "$1"
}

# configure_patroni UNIT CONFIG ADDRESS CLIENT... Each client is a CIDR.
configure_patroni() {
  issue_certificate /etc/game/database server postgres "$3"
  issue_certificate $failover patroni postgres "$3"
  # Patroni may have started at boot.
  [[ -e $loaded || ! -e $failover/patroni.yaml ]] || install -m 600 $failover/patroni.yaml $loaded
  write_file $failover/patroni.yaml.next 600 "${2//'{password}'/$(<$failover/password)}"
  chown postgres: $failover/patroni.yaml.next
  mv $failover/patroni.yaml.next $failover/patroni.yaml
  write_file /etc/systemd/system/game-patroni.service 644 "$1"
  admit_only game-patroni "${@:4}"
}

patroni_control() { patronictl --config-file $failover/patroni.yaml "$@"; }

# share_settings YAML. patronictl can only edit settings that exist.
share_settings() {
  v2=(env ETCDCTL_API=2 etcdctl --no-sync --endpoints https://127.0.0.1:7435
    --ca-file "$failover/ca.crt" --cert-file "$failover/etcd.crt" --key-file "$failover/etcd.key")
  "${v2[@]}" get --quorum /service/game/config >/dev/null 2>&1 || quietly "${v2[@]}" mk /service/game/config '{"ttl": 20}'
  write_file "$work/settings.yaml" 600 "$1"
  quietly patroni_control edit-config --force --quiet --apply "$work/settings.yaml" game
}

# hand_over_database PORT stops Debian's cluster, and leaves its data where Patroni expects it. Its settings move into the data directory,
# from which standbys copy them.
hand_over_database() {
  version=$(postgres_version)
  conf=/etc/postgresql/$version/game data=/var/lib/postgresql/$version/game unit=postgresql@$version-game
  [ "$(pg_conftool --short "$version" game show data_directory)" = "$data" ] || fail "Patroni needs the database's files in $data"

  systemctl start "$unit"
  secret_sql "$1" <<END
SELECT 'CREATE ROLE replicator' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'replicator') \gexec
ALTER ROLE replicator LOGIN REPLICATION PASSWORD '$(<$failover/password)';
-- for pg_rewind
GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text),
  pg_read_binary_file(text, bigint, bigint, boolean) TO replicator;
CHECKPOINT;
END
  cat "$conf/postgresql.conf" "$conf"/conf.d/*.conf |
    grep -Ev '^\s*(#|$|(data_directory|hba_file|ident_file|external_pid_file|stats_temp_directory|include_dir)\b)' >"$work/postgresql.conf"
  install -m 600 -o postgres -g postgres "$work/postgresql.conf" "$conf/pg_hba.conf" "$conf/pg_ident.conf" "$data"
  sync "$data"/*.conf

  systemctl disable --quiet --now "$unit"
  mv --backup=numbered -T "$conf" /etc/game/database/before-patroni
  rm -rf "/etc/systemd/system/$unit.service.d"
  start_patroni start
}

# Prints what a running Patroni needs to adopt its file. A reload does not change the list of etcd's members.
patroni_needs() {
  if ! systemctl is-active --quiet game-patroni || cmp -s $failover/patroni.yaml $loaded; then return; fi
  if [ "$(grep '^  hosts:' $failover/patroni.yaml)" = "$(grep -s '^  hosts:' $loaded)" ]; then echo reload; else echo restart; fi
}

# start_patroni start|reload|restart
start_patroni() {
  systemctl enable --quiet game-patroni
  systemctl "$1" game-patroni
  install -m 600 $failover/patroni.yaml $loaded
}

is_primary() { sql "$1" <<<"SELECT NOT pg_is_in_recovery()"; }

streaming_standbys() { sql "$1" <<<"SELECT application_name FROM pg_stat_replication WHERE state = 'streaming'"; }

synchronous_standby() { sql "$1" <<<"SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'"; }

running_copies() { sql "$1" <<<"SELECT count(*) FROM pg_stat_progress_basebackup"; }

# raise_connection_limit PORT CONNECTIONS NAME restarts PostgreSQL if its limit is lower, once Patroni has seen the new one.
raise_connection_limit() {
  for ((end = SECONDS + 60; SECONDS < end; )); do
    [ "$(sql "$1" <<<"SELECT current_setting('max_connections')::int >= $2" 2>/dev/null)" != t ] || return 0
    patroni_control restart --force --pending game "$3" >"$work/output" 2>&1 || true
    sleep 1
  done
  cat "$work/output" >&2
  fail "PostgreSQL does not restart with max_connections = $2; see 'journalctl -u game-patroni'"
}

# round_trip ADDRESS PORT prints the shortest of three TCP handshakes, in milliseconds.
round_trip() {
  for _ in 1 2 3; do
    timeout 5 bash -c 'start=${EPOCHREALTIME/.}; : <>"/dev/tcp/$0/$1" && echo $(((${EPOCHREALTIME/.} - start + 500) / 1000))' "$1" "$2"
  done | sort -n | sed -n 1p
}
