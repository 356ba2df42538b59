#!/bin/sh
# Boots a machine: systemd on an overlay of this machine's files. It is the first process of new namespaces.
#
#   boot.sh MOUNT-POINT CGROUP ADDRESS GATEWAY <USER-DATA
set -eu
mount --make-rprivate /
echo $$ >"$2/cgroup.procs"
mount -t tmpfs none "$1"
mkdir "$1/written" "$1/work" "$1/copy"
mount -t overlay none -o "lowerdir=/,upperdir=$1/written,workdir=$1/work" "$1/copy"
cd "$1/copy"
install /dev/stdin user-data # the test closes stdin once eth0 exists
if [ "$3" ]; then # otherwise the network namespace is ready
	ip link set eth0 up
	ip address add "$3" peer "$4" dev eth0
	ip route add default via "$4"
fi

# Protect the host's kernel settings and devices.
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
for folder in dev run tmp; do mount -t tmpfs none $folder; done
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts dev/shm
mount -t devpts none dev/pts
ln -s pts/ptmx dev/ptmx

# Only the journal and the user data start. apt has no lists to read, and no manual pages to index. Tests check what is left in /var/tmp.
rm -rf etc/systemd/system/* usr/lib/systemd/system/*.wants usr/lib/systemd/system-generators
rm -rf var/tmp/* var/lib/apt/lists/* var/lib/dpkg/updates/* var/lib/man-db/auto-update
cat >etc/systemd/system/user-data.service <<END
[Unit]
Wants=systemd-journald.service
[Service]
Type=oneshot
ExecStart=/user-data
END
# Nodes order their certificates from the gateway, and never from a real authority.
mkdir etc/systemd/system/trunkline.service.d
printf '[Service]\nEnvironment=TRUNKLINE_ACME_SERVER=https://%s/acme\n' "$4" >etc/systemd/system/trunkline.service.d/acme.conf
mkdir old
pivot_root . old
umount -l /old
exec unshare --cgroup sh -c 'mount -t cgroup2 none /sys/fs/cgroup && echo booted &&
	container=test exec setpriv --bounding-set=-sys_time,-sys_module,-sys_boot,-syslog /usr/lib/systemd/systemd --unit=user-data.service'
