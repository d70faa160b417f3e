#!/bin/sh
# Prints why the playbook cannot serve this host, or nothing.
system=$(sed -n 's/^ID=//p' /etc/os-release 2>/dev/null | tr -d \")
if [ "$system" != debian ] && [ "$system" != ubuntu ] && [ "$system" != raspbian ]; then
	echo "The playbook needs Debian or Ubuntu, but this host runs ${system:-$(uname)}. Follow docs/install.md there."
elif [ ! -d /run/systemd/system ]; then
	echo "The playbook needs systemd, which is not running on this host."
elif [ ! -x /usr/bin/python3 ] || ! command -v ip >/dev/null; then
	echo "The playbook needs the packages python3 and iproute2. Install them on this host."
fi
