//go:build real

package dist

// alsoWithOtherCoreutils marks a test that "make check-coreutils" runs, besides those of the files
// for Linux.
//
// Hosts with systemd are slow under strace, so only a few of their tests have the mark. Some others
// would fail. Under strace's filter, sudo cannot become root. In Debian 12's rust-coreutils 0.0.17,
// unlike in 0.12, "install -d" ignores the owner, and "rm -rf" stops at the first error.
func alsoWithOtherCoreutils() {}
