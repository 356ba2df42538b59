#!/bin/sh
# Installs a package on a copy of this machine, runs the commands of its service as its user, and removes it.
#
#   unshare --mount --net --pid --fork --kill-child ./install.sh PACKAGE EMPTY-FOLDER
#
# The copy is an overlay in memory, which disappears with the namespace.
set -eux
mount -t tmpfs none "$2"
mkdir "$2/written" "$2/work" "$2/copy"
mount -t overlay none -o "lowerdir=/,upperdir=$2/written,workdir=$2/work" "$2/copy"
mount -t proc proc "$2/copy/proc"
mount --rbind /dev "$2/copy/dev"
ip link set lo up
cp "$1" "$2/copy/package.deb"
exec chroot "$2/copy" sh -eux <<'END'
# The node needs root certificates for ACME and OIDC. This machine may have them from another source than the package.
dpkg-deb --field package.deb Depends | grep -w ca-certificates
dpkg --install --ignore-depends=ca-certificates package.deb
unit() { sed -n "s/^$1=//p" /usr/lib/systemd/system/trunkline.service; }

# An upgrade leaves the admin address alone, even if the configuration is unedited.
grep -x 'admin-addr: unix:/run/trunkline/admin.sock' /etc/trunkline/trunkline.yaml
mv /etc/trunkline/trunkline.yaml new.yaml
dpkg-deb --fsys-tarfile package.deb | tar -x ./etc/trunkline/trunkline.yaml
dpkg --install --ignore-depends=ca-certificates package.deb
if grep admin-addr /etc/trunkline/trunkline.yaml; then exit 1; fi
mv new.yaml /etc/trunkline/trunkline.yaml

# The template configuration fails with a helpful error, and is valid once a TLS mode is chosen.
if trunkline config check --config /etc/trunkline/trunkline.yaml; then exit 1; fi
sed -i 's/^#tls: off/tls: off/' /etc/trunkline/trunkline.yaml

service="setpriv --reuid=$(unit User) --regid=$(unit Group) --clear-groups --no-new-privs
  --inh-caps=-all,+net_bind_service --ambient-caps=-all,+net_bind_service --bounding-set=-all,+net_bind_service"
install -d -o "$(unit User)" "/run/$(unit RuntimeDirectory)"
$service $(unit ExecStartPre)
$service $(unit ExecStart) &
node=$!
until trunkline health; do
	kill -0 $node
	sleep 0.2 # the interval of polling
done
trunkline status
trunkline invite >/dev/null
for command in invite 'snapshot save /tmp/snapshot'; do
	setpriv --reuid=nobody --regid=nogroup --clear-groups trunkline $command 2>&1 | grep 'permission denied; run the command with sudo'
done
kill $node
wait $node

# Data and user stay when the package is purged.
dpkg --purge trunkline
test ! -e /usr/bin/trunkline
test ! -e /etc/trunkline
test -e /var/lib/trunkline/node
END
