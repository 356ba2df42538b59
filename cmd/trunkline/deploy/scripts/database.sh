# shellcheck shell=bash disable=SC2154
# Runs PostgreSQL for the game, in a cluster of its own named "game", and copies stores.

install_postgres() {
  if compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null; then return; fi
  mkdir -p /etc/postgresql-common/createcluster.d
  echo "create_main_cluster = false" >/etc/postgresql-common/createcluster.d/game.conf
  apt_install postgresql openssl
}

postgres_version() { pg_lsclusters --no-header | awk '$2 == "game" { print $1; exit }'; }

# issue_certificate DIRECTORY ADDRESS. The CA outlives a change of the address, so running backends keep trusting the server.
issue_certificate() (
  cd "$1" || exit
  umask 077
  new_key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500)
  [ -s ca.crt ] || quietly openssl req -x509 "${new_key[@]}" -subj "/CN=Game database CA" -keyout ca.key -out ca.crt
  if openssl verify -CAfile ca.crt -verify_ip "$2" server.crt >/dev/null 2>&1; then return; fi

  quietly openssl req -x509 "${new_key[@]}" -subj "/CN=Game database" -CA ca.crt -CAkey ca.key -keyout server.key -out server.crt \
    -addext "basicConstraints=CA:FALSE" -addext "subjectAltName=IP:127.0.0.1,IP:$2"
  chown postgres: server.key server.crt
)

# set_up_database PORT ADDRESS LISTEN CLIENT... prints the password and then the CA's certificate. Each client is a CIDR.
set_up_database() {
  port=$1 address=$2 listen=$3 clients=(127.0.0.1/32 "${@:4}")
  install_postgres
  if [ -z "$(postgres_version)" ]; then
    newest=$(printf '%s\n' /usr/lib/postgresql/*/bin/initdb | cut -d / -f 5 | sort -V | tail -n 1)
    quietly pg_createcluster --port "$port" --locale C.UTF-8 "$newest" game
  fi
  version=$(postgres_version)
  conf=/etc/postgresql/$version/game unit=postgresql@$version-game
  mkdir -p /etc/game/database
  issue_certificate /etc/game/database "$address"

  write_file "$conf/conf.d/game.conf" 644 "# 'trunkline deploy' replaces this file.
listen_addresses = '$listen'
max_connections = 300
ssl = on
ssl_cert_file = '/etc/game/database/server.crt'
ssl_key_file = '/etc/game/database/server.key'
"
  {
    grep -v '# trunkline deploy$' "$conf/pg_hba.conf"
    printf 'hostssl game game %s scram-sha-256 # trunkline deploy\n' "${clients[@]}"
  } | install -m 640 -o postgres -g postgres /dev/stdin "$conf/pg_hba.conf.new"
  mv "$conf/pg_hba.conf.new" "$conf/pg_hba.conf"

  # systemd drops the packets of other hosts before PostgreSQL sees them.
  mkdir -p "/etc/systemd/system/$unit.service.d"
  write_file "/etc/systemd/system/$unit.service.d/game.conf" 644 "# 'trunkline deploy' replaces this file.
[Service]
IPAddressDeny=any
IPAddressAllow=localhost ${clients[*]}
Restart=on-failure
"
  systemctl daemon-reload
  systemctl enable --quiet "$unit"

  sql() { runuser -u postgres -- psql --cluster "$version/game" --no-psqlrc --quiet --tuples-only --no-align --set ON_ERROR_STOP=1; }
  if [ "$(sql <<<"SHOW listen_addresses" 2>/dev/null)" = "$listen" ]; then
    systemctl reload "$unit"
  elif ! systemctl restart "$unit"; then
    tail -n 15 "/var/log/postgresql/postgresql-$version-game.log" >&2
    fail "PostgreSQL does not start"
  fi

  [ -s /etc/game/database/password ] || write_file /etc/game/database/password 600 "$(openssl rand -hex 24)"
  password=$(</etc/game/database/password)
  sql <<END
SET log_statement = none;
SET log_min_duration_statement = -1;
SET log_min_error_statement = panic;
SELECT 'CREATE ROLE game LOGIN PASSWORD ''$password''' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'game') \gexec
SELECT 'CREATE DATABASE game OWNER game' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = 'game') \gexec
END
  echo "$password"
  cat /etc/game/database/ca.crt
}

# copy_store PASSFILE FLAG... runs 'trunkline store copy' with the passwords in the text PASSFILE.
copy_store() {
  write_file "$work/pgpass" 600 "$1"
  PGPASSFILE=$work/pgpass trunkline store copy "${@:2}"
}

# Starts the backends that a reboot would start.
resume_backends() {
  for link in /etc/systemd/system/multi-user.target.wants/game@*; do
    [ ! -L "$link" ] || systemctl start "$(basename "$link")"
  done
}
