//go:build real

package doctor

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"serf/sim/real/process"
)

// noNetlink as the first argument makes this program run the further ones without netlink sockets,
// as systemd does with RestrictAddressFamilies.
const noNetlink = "no-netlink"

func init() {
	if len(os.Args) > 2 && os.Args[1] == noNetlink {
		fmt.Fprintln(os.Stderr, execWithoutNetlink(os.Args[2:]))
		os.Exit(1)
	}
}

// execWithoutNetlink must stay on one thread, as init does.
func execWithoutNetlink(args []string) error {
	const (
		load, equals   = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ
		call, argument = 0, 16 // offsets in seccomp_data
	)
	filter := []unix.SockFilter{
		{Code: load, K: call}, {Code: equals, K: unix.SYS_SOCKET, Jf: 3},
		{Code: load, K: argument}, {Code: equals, K: unix.AF_NETLINK, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EAFNOSUPPORT)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return errno
	}
	return unix.Exec(args[0], args, os.Environ())
}

// addUnbound adds an agent that chooses its address. Its host has a shared address on lo.
func (w *world) addUnbound() agent {
	a := w.Add(process.Ours)
	a.RPC = "127.0.0.1:7373"
	setFlags(a, "-bind=0.0.0.0", "-rpc-addr="+a.RPC)
	a.Host.IP("addr add 10.1.0.1/16 dev lo")
	return a
}

func (w *world) announcesItsOwnAddress(a agent) {
	w.Helper()
	if out := a.MustRun(w, "members", "-name="+a.Node); !strings.Contains(out, a.Bind) {
		w.Errorf("got %s, want the address %s", out, a.Bind)
	}
}

// hasNotWaited checks that the start of a did not wait for an address.
func (w *world) hasNotWaited(a agent) {
	w.Helper()
	if log := a.Log(); strings.Contains(log, "Waiting up to") {
		w.Errorf("the start has waited:\n%s", log)
	}
}

// getsLateLease starts an agent on a host that has routes but no address on its uplink. It assigns
// the address when the agent waits.
func (w *world) getsLateLease(routes ...string) {
	w.Helper()
	a := w.addUnbound()
	a.Host.IP("-4 addr flush dev eth0")
	a.Host.IP(routes...)
	a.Launch(w)
	a.AwaitLog(w, "only the loopback interface has an address")
	a.Host.IP("addr add " + a.Host.Addr + "/16 dev eth0")
	w.must(a.AwaitReady(w.Context()))
	w.announcesItsOwnAddress(a)
}

func TestInterfaces(t *testing.T) {
	play(t, map[string]func(w *world){
		"address-on-lo": func(w *world) {
			w.start(1)
			a := w.addUnbound()
			a.Host.IP("-4 addr flush dev eth0", "addr add "+a.Host.Addr+"/32 dev lo", "route add default dev eth0 src "+a.Host.Addr)
			a.MustRun(w, "agent", "-validate")
			w.Join(a)
			w.announcesItsOwnAddress(a)
			w.hasNotWaited(a)
			w.cured(a, "-quick")
		},
		"address-on-lo-and-uplink": func(w *world) {
			a := w.addUnbound()
			a.Host.IP("addr add " + a.Host.Addr + "/32 dev lo")
			w.Join(a)
			w.announcesItsOwnAddress(a)
			w.hasNotWaited(a)
		},
		"routed-host-with-a-second-network": func(w *world) {
			a := w.addUnbound()
			process.NewNetwork(w).Plug(a.Host, "eth1", "192.168.1.5/24")
			a.Host.IP("-4 addr flush dev eth1", "route add default dev eth1 src 10.1.0.1")
			w.Join(a)
			w.announcesItsOwnAddress(a)
		},
		"uplink-with-an-address": func(w *world) {
			a := w.addUnbound()
			w.Join(a)
			w.announcesItsOwnAddress(a)
			a.Host.IP("route add default dev eth0 src 10.1.0.1")
			w.restart([]agent{a})
			w.announcesItsOwnAddress(a)
		},
		"late-lease": func(w *world) {
			// Neither route leads to other hosts, so the address on lo is not even a last resort.
			a := w.addUnbound()
			a.Host.IP("-4 addr flush dev eth0", "route add blackhole 10.2.0.0/16", "route add 169.254.0.0/16 dev eth0")
			a.Launch(w)
			a.AwaitLog(w, "no network interface has a usable")
			a.Host.IP("addr add " + a.Host.Addr + "/16 dev eth0")
			w.must(a.AwaitReady(w.Context()))
			w.announcesItsOwnAddress(a)
		},
		"no-default-route": func(w *world) {
			w.start(1)
			a := w.addUnbound()
			a.Host.IP("-4 addr flush dev eth0", "addr del 10.1.0.1/16 dev lo", "addr add "+a.Host.Addr+"/32 dev lo",
				"route add 10.91.0.0/16 dev eth0")
			a.MustRun(w, "agent", "-validate")
			a.Launch(w)
			waiting := a.AwaitLog(w, "Waiting up to 15s for an address: only the loopback interface")
			a.AwaitLog(w, "EventMemberJoin: "+a.Node+" "+a.Host.Addr)
			a.Kill()
			setFlags(a, w.part(waiting.Text, `-advertise=\S+`))
			w.Join(a)
			w.hasNotWaited(a)
			w.cured(a, "-quick")
		},
		"source-of-a-route-to-a-subnet": func(w *world) {
			a := w.addUnbound()
			a.Host.IP("-4 addr flush dev eth0", "route add 10.3.0.0/16 dev eth0 src 10.1.0.1")
			a.MustStart(w)
			a.AwaitLog(w, "EventMemberJoin: "+a.Node+" 10.1.0.1")
			w.hasNotWaited(a)
		},
		"late-lease-with-a-static-route":  func(w *world) { w.getsLateLease("route add 10.3.0.0/16 dev eth0") },
		"late-lease-with-a-default-route": func(w *world) { w.getsLateLease("route add default dev eth0") },
		"late-lease-with-a-link-local-address": func(w *world) {
			w.getsLateLease("addr add 169.254.3.4/16 dev eth0", "route add default dev eth0")
		},
		"late-lease-with-a-route-to-lo": func(w *world) { w.getsLateLease("route add default dev lo src 10.1.0.1") },
		"unreadable": func(w *world) {
			w.start(1)
			self, err := os.Executable()
			w.must(err)
			a := w.Add(process.Ours)
			a.Wrapper = append(a.Wrapper, self, noNetlink)
			w.Join(a)
			w.AwaitAgreement()
			r := w.settle(a, nil)
			w.match(r)
			w.part(describe(r.Checks...), "skip address: cannot read this host's addresses")
			w.part(describe(r.Checks...), "ok inbound: 1 of 1 responding member can reach this agent")
		},
	})
}
