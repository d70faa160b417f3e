//go:build real

package platforms

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"serf/sim/real/process"
)

// unpackPackage builds the Debian package for an architecture, and returns the path of its program.
func unpackPackage(t *testing.T, architecture string) string {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("DPKG_DEB_COMPRESSOR_TYPE", "none") // xz would take longer than the test
	run(t, exec.Command("sh", "-ec", `make -C "$0" deb ARCH=$1; mv "$0"/bin/serf_*_$1.deb "$2/serf.deb"; dpkg-deb -x "$2/serf.deb" "$2"`,
		root, architecture, dir))
	wants(t, run(t, exec.Command("dpkg-deb", "--field", dir+"/serf.deb")), "Architecture: "+architecture+"\n")
	return dir + "/usr/bin/serf"
}

func TestARMAgentsAreFullMembers(t *testing.T) {
	for _, tt := range []struct{ debian, goarch, emulator string }{
		{"arm64", "arm64", "qemu-aarch64"},
		{"armhf", "arm", "qemu-arm -cpu arm1176"}, // ARMv6, the oldest that the manual names
	} {
		t.Run(tt.debian, func(t *testing.T) {
			key := "-encrypt=" + strings.TrimSpace(run(t, exec.Command(process.Ours, "keygen")))
			c := process.NewCluster(t)
			native := c.Start(1, process.Ours, key, "-event-handler=query:hello=echo native")[0]
			c.Start(1, process.Theirs, key)
			arm := c.Add(unpackPackage(t, tt.debian), key, "-node=arm", "-snapshot="+t.TempDir()+"/snapshot",
				"-event-handler=query:hello=echo emulated", "-tag=port_web=80", "-check=web=exec:/bin/true")
			arm.Wrapper = strings.Fields(tt.emulator)
			c.Join(arm)
			c.AwaitAgreement()

			wants(t, arm.MustRun(t, "info"), "arch = "+tt.goarch+"\n")
			wants(t, native.MustRun(t, "run", "-node=arm", "hello"), "emulated")
			wants(t, arm.MustRun(t, "run", "-node="+native.Node, "hello"), "native")
			awaitMember(t, native, "-name=arm", "-tag=port_web=80")
			arm.MustRun(t, "event", "deploy")
			for _, a := range c.Agents {
				a.AwaitLog(t, "user-event: deploy")
			}

			arm.Kill()
			awaitMember(t, native, "-name=arm", "-status=failed")
			arm.MustStart(t)
			arm.AwaitLog(t, "Re-joined to previously known node")
			c.AwaitAgreement()
			if status, err := arm.Stop(os.Interrupt, process.Timeout); status != 0 || err != nil {
				t.Errorf("after an interrupt: got exit status %d, %v, want 0", status, err)
			}
			awaitMember(t, native, "-name=arm", "-status=left")
		})
	}
}
