//go:build real

package dist

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// The installed program needs neither root nor the checkout.
func TestMakeInstallWorksInAHomeDirectory(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	checkout := filepath.Join(t.TempDir(), "checkout.tar")
	if out, err := exec.Command("tar", "-C", "../../..", "-cf", checkout,
		"Makefile", "LICENSE", "docs", "cmd/serf/dist", "bin/serf").CombinedOutput(); err != nil {
		t.Fatalf("packing the checkout: %v\n%s", err, out)
	}
	h.run(`cat >/opt/serf/checkout.tar; dpkg --purge serf; useradd alice; install -d -o alice /home/alice`, checkout)
	const as = "cd /home/alice; export HOME=/home/alice; PATH=$HOME/.local/bin:$PATH; setpriv --reuid=alice --regid=alice --init-groups "
	const unpack = "mkdir src; tar -C src -xf /opt/serf/checkout.tar"

	h.run(as + "sh -ec '" + unpack + "; make -C src install PREFIX=$HOME/.local; rm -r src'")
	h.wants(h.run("cat /home/alice/.local/lib/systemd/system/serf.service"),
		"ExecStart=/home/alice/.local/bin/serf agent -config-file=/home/alice/.local/lib/serf/defaults.json -config-dir=/home/alice/.local/etc/serf\n")
	h.run(as + `sh -ec 'serf agent -node=one -bind=127.0.0.1 >/dev/null 2>&1 &
		serf agent -node=two -bind=127.0.0.2 -rpc-addr=127.0.0.2 -retry-join=127.0.0.1 >/dev/null 2>&1 &'`)
	h.waitFor(as + "serf members -status=alive | grep two")
	h.run(as + "man serf-handlers | grep SERF_EVENT")

	h.run(as + "sh -ec '" + unpack + "; make -C src uninstall PREFIX=$HOME/.local; rm -r src'")
	if left := h.run("find /home/alice -type f"); left != "" {
		t.Errorf("files after the removal: got %s, want none", left)
	}
}
