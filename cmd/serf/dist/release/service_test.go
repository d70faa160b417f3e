//go:build real

package main

import (
	"os/exec"
	"testing"
)

// Neither launchd nor rc.subr exists here. Each script reads the installed file in their place, and
// sets $user, $start and $signal, with which the agent then runs on Linux.
func TestServicesOfOtherSystemsJoinAndLeave(t *testing.T) {
	for system, read := range map[string]string{
		"darwin": `eval "$(python3 -c '
import plistlib, shlex, sys
p = plistlib.load(sys.stdin.buffer)
start = ["env"] + ["=".join(v) for v in p["EnvironmentVariables"].items()] + p["ProgramArguments"]
print("user=" + p["UserName"], "signal=TERM", "start=" + shlex.quote(" ".join(start)))' </mnt/local/lib/serf/serf.plist)"
			grep ':/sbin:/mnt/local/bin<' /mnt/local/lib/serf/serf.plist`,
		"freebsd": `test -x /mnt/local/etc/rc.d/serf
			load_rc_config() { :; }
			run_rc_command() { user=$serf_runas signal=$sig_stop start=$procname${command_args#*"$procname"}; }
			eval "$(grep -v /etc/rc.subr /mnt/local/etc/rc.d/serf)"`,
	} {
		t.Run(system, func(t *testing.T) {
			t.Parallel()
			cmd := exec.Command("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "timeout", "60", "sh", "-exc", `
				ip link set lo up
				for dir in /mnt /var/lib /run; do mount -t tmpfs -o mode=755 none $dir; done
				cmd/serf/dist/stage bin/serf /mnt/archive $0
				export PREFIX=/mnt/local
				/mnt/archive/install.sh
				test -z "$(find /mnt -name serf.service)"
				`+read+`
				PATH=/mnt/local/bin:$PATH
				serf agent -node=other -bind=127.0.0.2 -rpc-addr=127.0.0.2 &
				echo '{"node_name": "service", "bind": "127.0.0.1", "retry_join": ["127.0.0.2"]}' >/mnt/local/etc/serf/serf.json
				setpriv --reuid=$user --regid=$user --clear-groups $start &
				until grep -q "^alive: other" /var/lib/serf/snapshot; do sleep 0.1; done
				setpriv --reuid=nobody serf tags -set restricted=no
				kill -$signal $!
				wait $!
				serf members -rpc-addr=127.0.0.2 | grep "^service .*left"
				rm /mnt/local/etc/serf/serf.json
				/mnt/archive/install.sh uninstall
				test -z "$(find /mnt/local -type f)"`, system)
			cmd.Dir = root
			run(t, cmd)
		})
	}
}
