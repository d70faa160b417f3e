#!/bin/sh
# Installs the program from this directory, with its systemd unit, manual and completions.
#
#   ./install.sh            install below PREFIX (/usr/local), with the configuration in SYSCONFDIR (/etc)
#   ./install.sh uninstall  remove these files; the configuration, the state and the user stay
#
# DESTDIR is put before every path, to fill a package.
set -eu
umask 022
here=$(dirname "$0")

prefix=${PREFIX:-/usr/local}
case $prefix in
/usr | /usr/local) sysconfdir=${SYSCONFDIR:-/etc} ;;
*) sysconfdir=${SYSCONFDIR:-$prefix/etc} ;;
esac
bin=${DESTDIR:-}$prefix/bin
lib=${DESTDIR:-}$prefix/lib
share=${DESTDIR:-}$prefix/share
etc=${DESTDIR:-}$sysconfdir/serf
zsh=${ZSH_DIR:-$share/zsh/site-functions}

# put FILE TARGET [MODE] copies a file.
put() {
	mkdir -p "$(dirname "$2")"
	install -m "${3:-0644}" "$1" "$2"
}

# put_text FILE TARGET [SED-SCRIPT] copies a text, and corrects the paths of installed files in it.
put_text() {
	put "$1" "$2"
	sed "s,/usr/lib/serf,$prefix/lib/serf,g; s,/usr/share/doc/serf,$prefix/share/doc/serf,g; ${3:-}" "$1" >"$2"
}

install_files() {
	put "$here/serf" "$bin/serf" 0755
	put_text "$here/service/serf.service" "$lib/systemd/system/serf.service" \
		"s,/etc/serf,$sysconfdir/serf,g; s,=/usr/bin/serf,=$prefix/bin/serf,"
	put "$here/service/defaults.json" "$lib/serf/defaults.json"
	put "$here/service/serf.json.example" "$etc/serf.json.example"
	put "$here/completions/serf.bash" "$share/bash-completion/completions/serf"
	put "$here/completions/_serf" "$zsh/_serf"
	put "$here/completions/serf.fish" "$share/fish/vendor_completions.d/serf.fish"
	for page in "$here"/man/*/*; do
		put_text "$page" "$share/${page#"$here"/}"
	done
	put "$here/LICENSE" "$share/doc/serf/copyright"
	cp -R "$here/docs/." "$share/doc/serf"
	chmod -R u=rwX,go=rX "$share/doc/serf"
	for page in "$here"/docs/*.md; do
		put_text "$page" "$share/doc/serf/${page##*/}"
	done
}

# prepare_service creates the user of the unit and its directories. Existing directories keep their owner and mode.
prepare_service() {
	if ! id _serf >/dev/null 2>&1; then
		useradd --system --user-group --home-dir /var/lib/serf --no-create-home --shell /usr/sbin/nologin _serf
	fi
	[ -d "$etc" ] || { mkdir -p "$sysconfdir" && install -d -g _serf -m 0750 "$etc"; }
	[ -d /var/lib/serf ] || install -d -o _serf -g _serf -m 0750 /var/lib/serf
}

reload_systemd() {
	if [ -d /run/systemd/system ]; then
		systemctl daemon-reload
	fi
}

remove_files() {
	rm -f "$bin/serf" "$lib/systemd/system/serf.service" "$etc/serf.json.example" \
		"$share/man/man1/serf.1" "$share"/man/man1/serf-*.1 "$share/man/man7/serf-handlers.7" \
		"$share/bash-completion/completions/serf" "$zsh/_serf" "$share/fish/vendor_completions.d/serf.fish"
	rm -rf "$lib/serf" "$share/doc/serf"
	if [ -d "$etc" ] && [ -z "$(ls -A "$etc")" ]; then
		rmdir "$etc"
	fi
}

case ${1:-} in
"")
	PATH=$PATH:/usr/sbin # for useradd
	if [ -n "${DESTDIR:-}" ]; then
		install_files
	elif [ "$(id -u)" = 0 ] && command -v useradd >/dev/null; then
		prepare_service
		install_files
		reload_systemd
		echo "Installed $bin/serf. To configure and start the service, see $share/doc/serf/install.md"
	else
		install_files
		echo "Installed $bin/serf. The user of the service, _serf, was not created: this needs root and useradd."
	fi
	;;
uninstall) remove_files ;;
*)
	echo "usage: [PREFIX=/usr/local] $0 [uninstall]" >&2
	exit 2
	;;
esac
