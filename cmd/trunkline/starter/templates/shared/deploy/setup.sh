#!/bin/sh
# Prepares a Debian or Ubuntu server for the game: a node with HTTPS, the app with its secret, and the backend's service.
# It needs root, and Trunkline's package beside the folder deploy. Running it again keeps the secret and the rooms.
#   sh deploy/setup.sh HOST EMAIL [--skip-name-check]
[ -z "$(tr -cd '\r' <"$0")" ] || exec sh -c "$(sed '1,/CRLF/d' "$0" | tr -d '\r')" "$0" "$@" # in case an editor has saved CRLF
set -eu
fail() { echo "setup.sh: $*" >&2; exit 1; }
check_name=yes
for argument; do
  shift
  case $argument in
  --skip-name-check) check_name='' ;;
  -*) fail "unknown flag $argument; the only flag is --skip-name-check" ;;
  *) set -- "$@" "$argument" ;;
  esac
done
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

has_certificate() { trunkline status --json 2>/dev/null | grep -q '"expires"'; }

# Of several packages, the one that was copied last counts.
arch=$(dpkg --print-architecture) package=''
for file in ./trunkline.deb ./trunkline_*_"$arch".deb; do
  if [ -e "$file" ] && [ -z "$(find "${package:-$file}" -newer "$file")" ]; then package=$file; fi
done
[ "$package" ] || fail "found no trunkline.deb in $PWD; build the package for $arch, and copy it here"
if [ "$package" = ./trunkline.deb ] && [ "$(dpkg-deb --field "$package" Architecture)" != "$arch" ]; then
  fail "trunkline.deb is for another processor; build the package for $arch, and copy it here"
fi

apt-get update -q
node=$(apt-cache show --no-all-versions nodejs | sed -n 's/^Version: //p')
dpkg --compare-versions "$node" ge 20 || fail "the game needs Node 20, and apt has $node; use a newer system, or add an apt source of Node"
export DEBIAN_FRONTEND=noninteractive
apt-get install -qy --no-install-recommends -o DPkg::Lock::Timeout=300 -o DPkg::Options::=--force-confold nodejs "$package"

# A name that has its certificate has passed the check of Let's Encrypt itself.
if grep -qxF "acme-domain: \"$host\"" $config && has_certificate; then check_name=''; fi
if [ "$check_name" ] && ! node deploy/check-name.mjs "$host"; then
  fail "this run has ordered no certificate. Correct the DNS record or open port 80, and run it again." \
    "If $host does lead here from the internet, add --skip-name-check"
fi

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

if ! await has_certificate; then
  trunkline status | grep '^certificate' >&2 || true
  fail "no certificate yet; check that the ports 80 and 443 are open." \
    "The node tries again by itself, and 'trunkline status' shows the result"
fi
echo "https://$host is ready for deploy/release.sh."
