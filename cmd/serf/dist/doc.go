// Package dist contains the files that are installed with the program: the systemd unit,
// configuration, a manual page, the install script for releases, and the scripts of the Debian
// package. "make check-deb" tests them on copies of this host that run their own systemd.
package dist
