#!/bin/bash
# Adds updates to a simulated host's own apt repository, which stands in for its mirror.
#
#   offer-updates.sh data|forbidden|postgresql|kernel...
set -eu -o pipefail
repository=/srv/updates
mkdir -p $repository
cd $repository

# build NAME VERSION [DEPENDS [FILE]] prints the path of a package that has at most one file.
build() {
	local root
	root=$(mktemp -d)
	mkdir -m 755 "$root/DEBIAN"
	printf 'Package: %s\nVersion: %s\nArchitecture: %s\nDepends: %s\nMaintainer: none\nDescription: none\n' \
		"$1" "$2" "$(dpkg --print-architecture)" "${3:-dpkg}" >"$root/DEBIAN/control"
	[ -z "${4:-}" ] || install -D /dev/stdin "$root$4" <<<"$2"
	chmod 755 "$root"
	dpkg-deb --build "$root" "$1_$2.deb" >/dev/null
	echo "$1_$2.deb"
}

# rebuild NAME packs an installed package again, with its real files and maintainer scripts, under a higher version.
rebuild() {
	local root script
	root=$(mktemp -d)
	dpkg --listfiles "$1" | grep '^/.' | tar --create --no-recursion --ignore-failed-read --files-from - 2>/dev/null | tar --extract --directory "$root"
	mkdir -m 755 "$root/DEBIAN"
	dpkg --status "$1" | sed '/^Status:/d; s/^Version: .*/&+update/' >"$root/DEBIAN/control"
	for script in preinst postinst prerm postrm templates; do
		[ ! -e "/var/lib/dpkg/info/$1.$script" ] || cp "/var/lib/dpkg/info/$1.$script" "$root/DEBIAN/$script"
	done
	chmod 755 "$root"
	dpkg-deb -Znone --build "$root" "$1.deb" >/dev/null
	rm -r "$root"
}

for update in "$@"; do
	case $update in
	data)
		dpkg --install "$(build example-data 1 '' /usr/share/example-data)"
		build example-data 2 '' /usr/share/example-data
		;;
	forbidden)
		dpkg --status postgresql || dpkg --install "$(build postgresql 1)"
		build postgresql 999 postgresql-999
		build postgresql-999 1
		build trunkline 999
		;;
	postgresql)
		rebuild "postgresql-$(cat /var/lib/postgresql/*/game/PG_VERSION 2>/dev/null || basename /usr/lib/postgresql/*)"
		;;
	kernel) # as in Debian, a new kernel is a new package
		dpkg --install "$(build linux-image-example 1)"
		build linux-image-example 2 linux-image-example-2
		build linux-image-example-2 1 '' /boot/vmlinuz-example-2
		;;
	esac
done >/dev/null

for file in *.deb; do
	dpkg-deb --field "$file"
	printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$file" "$(stat --format %s "$file")" "$(sha256sum <"$file" | cut -d ' ' -f 1)"
done >Packages
echo "deb [trusted=yes] file:$repository ./" >/etc/apt/sources.list
# An image for containers forbids packages to stop and start services.
rm -f /usr/sbin/policy-rc.d
