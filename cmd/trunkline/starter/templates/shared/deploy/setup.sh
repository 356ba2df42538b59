#!/bin/sh
# Prepares a Debian or Ubuntu server for the game: a node with HTTPS, the app with its secret, and the backend's service.
# It needs root, and Trunkline's package beside the folder deploy. Running it again keeps the secret and the rooms.
set -eu
fail() { echo "setup.sh: $*" >&2; exit 1; }
[ $# = 2 ] || fail "name the host and your email address: sh deploy/setup.sh game.example.com you@example.com"
[ "$(id -u)" = 0 ] || fail "this needs root; run it with sudo"
host=$1 email=$2
app=$(printf dev-secret | sha256sum | cut -c 1-64) # a page's default app is that of 'trunkline dev'. Here it gets a new secret
config=/etc/trunkline/trunkline.yaml
cd "$(dirname "$0")/.."
umask 022

# Runs a command until it succeeds, for about a minute.
await() {
  for _ in $(seq 120); do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 0.5
  done
  return 1
}

set -- ./trunkline_*_"$(dpkg --print-architecture)".deb
[ -e "$1" ] || fail "found no $1 in $PWD; build the package for this architecture, and copy it here"
apt-get update -q
node=$(apt-cache show --no-all-versions nodejs | sed -n 's/^Version: //p')
dpkg --compare-versions "$node" ge 20 || fail "the game needs Node 20, and apt has $node; use a newer system, or add an apt source of Node"
export DEBIAN_FRONTEND=noninteractive
apt-get install -qy --no-install-recommends -o DPkg::Lock::Timeout=300 -o DPkg::Options::=--force-confold nodejs "$@"

mkdir -p /opt/game/releases
if [ ! -e /opt/game/page ]; then
  mkdir -p /opt/game/empty
  echo "The game has no release yet." >/opt/game/empty/index.html
  ln -sfn empty /opt/game/page
fi

sed -i '/^# Begin of the game/,/^# End of the game/d' $config
cat >>$config <<END
# Begin of the game's settings, which deploy/setup.sh replaces.
static: /opt/game/page
acme-domain: "$host"
acme-email: "$email"
# Players reach HTTPS and the redirect to it. Everything else listens on loopback.
client-addr: 0.0.0.0:443
acme-http-addr: 0.0.0.0:80
bind-addr: 127.0.0.1
udp-addr: "off"
client-port-tunnels: "off"
announce-nodes: false
# End of the game's settings.
END
trunkline config check --config $config >/dev/null
install -m 644 deploy/game@.service /etc/systemd/system
systemctl daemon-reload
systemctl enable --quiet trunkline
systemctl restart trunkline
await trunkline health || fail "the node has not started; see journalctl -u trunkline"

if ! grep -qs ^APP_SECRET= /etc/game.env; then
  created=$(trunkline apps create game --id "$app")
  touch /etc/game.env
  chmod 600 /etc/game.env
  sed -n 's/^appSecret  */APP_SECRET=/p' >>/etc/game.env <<END
$created
END
fi

has_certificate() { trunkline status --json | grep -q '"expires"'; }
await has_certificate || fail "no certificate yet; check that $host leads here and port 443 is open, and see journalctl -u trunkline"
echo "https://$host is ready for deploy/release.sh."
