#!/bin/sh
# Creates the users of the services. That of the node owns files in the package.
set -e
for user in trunkline trunkline-agent; do
	getent passwd $user >/dev/null || useradd --system --user-group --home-dir /var/lib/$user --no-create-home \
		--shell /usr/sbin/nologin $user
done
