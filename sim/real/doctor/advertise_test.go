//go:build real

package doctor

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// clusterNetwork has the address of eth0 of each host, and is the only network that connects them.
const clusterNetwork = "10.91.0.0/16"

// addRented adds an agent that listens on all addresses of a rented server, whose default route
// leaves by a public interface. The agent has an empty configuration file.
func (w *world) addRented(flags ...string) agent {
	a := w.Add(process.Ours, "-config-file="+w.file("{}"))
	a.RPC = "127.0.0.1:7373"
	setFlags(a, append([]string{"-bind=0.0.0.0", "-rpc-addr=" + a.RPC}, flags...)...)
	addInterface(a, "pub0", fmt.Sprintf("203.0.113.%d/24", 10+len(w.Agents)))
	a.Host.IP("route add default via 203.0.113.1")
	return a
}

// addInterface gives the host of a an interface that leads to no other host.
func addInterface(a agent, name string, addrs ...string) {
	a.Host.IP("link add "+name+" up type veth peer name "+name+"-end", "link set "+name+"-end up")
	for _, addr := range addrs {
		a.Host.IP("addr add " + addr + " dev " + name)
	}
}

// installDocker adds a bridge that a start prefers to eth0, because its network is larger.
func installDocker(a agent) { addInterface(a, "docker0", "172.16.0.1/12") }

func installPodman(a agent) { addInterface(a, "podman0", "10.88.0.1/16") }

// addWithSingleAddress is addRented at a provider that assigns addresses with /32. The agent
// advertises the provider's whole range.
func (w *world) addWithSingleAddress() agent {
	a := w.addRented()
	a.Host.IP("-4 addr flush dev eth0", "addr add "+a.Host.Addr+"/32 dev eth0", "route add 10.0.0.0/8 dev eth0")
	w.configure(a, `{"advertise": "10.0.0.0/8"}`)
	return a
}

// announcesOnly waits until observer has seen a join at addr, and requires that it has seen a at no
// other address.
func (w *world) announcesOnly(observer, a agent, addr string) {
	w.Helper()
	joined := "EventMemberJoin: " + a.Node + " "
	observer.AwaitLog(w, joined+addr+"\n")
	if log := observer.Log(); strings.Count(log, joined) != strings.Count(log, joined+addr+"\n") {
		w.Errorf("%s has announced another address than %s:\n%s", a.Node, addr, log)
	}
}

// moveOffBridge restarts a with a flag, after a leave, as the unit of systemd does. After a crash,
// observer could still list a at the address of the bridge. That address responds on the host of
// a, so doctor would report a name conflict for a minute.
func (w *world) moveOffBridge(observer, a agent, flag string) {
	w.Helper()
	a.MustRun(w, "leave")
	// The log has another text for this event if a has failed first, as it may at that address.
	process.Eventually(w, "the leave of "+a.Node, func() error {
		if out := observer.MustRun(w, "members", "-name="+a.Node); !strings.Contains(out, " left") {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
	w.restart([]agent{a}, flag)
}

// failsToStart starts a, and returns its output.
func (w *world) failsToStart(a agent) string {
	w.Helper()
	a.Launch(w)
	status, err := a.Wait(3 * process.Timeout) // a start waits a minute for an address
	w.must(err)
	testutil.Want(w, "exit status", status, 1)
	return a.Log()
}

// onlyWarns requires that -validate accepts the settings of a immediately, with a warning.
func (w *world) onlyWarns(a agent, warning string) {
	w.Helper()
	out := a.MustRun(w, "agent", append([]string{"-validate"}, a.Args[1:]...)...)
	w.part(out, "Warning: .*"+warning)
	if strings.Contains(out, "Waiting") {
		w.Errorf("-validate has waited:\n%s", out)
	}
}

// beforeStart returns the problems that doctor finds for the settings of a, which does not run.
func (w *world) beforeStart(a agent, want string) (remedy string) {
	w.Helper()
	return w.match(w.examine(a, append([]string{"-quick"}, a.Args[1:]...)...), want)
}

// sameSettingOnAllHosts starts two hosts that prepare has changed, and restarts one of them.
func sameSettingOnAllHosts(prepare func(a agent)) func(w *world) {
	return func(w *world) {
		for range 2 {
			a := w.addRented("-advertise=" + clusterNetwork)
			prepare(a)
			w.Join(a)
		}
		w.AwaitAgreement()
		seed, web := w.Agents[0], w.Agents[1]
		w.part(web.Log(), "Advertise addr: '"+web.Bind+"'")
		_, err := web.Stop(os.Interrupt, process.Timeout)
		w.must(err)
		w.Join(web)
		w.AwaitAgreement()
		w.announcesOnly(seed, web, web.Host.Addr)
		w.announcesOnly(web, seed, seed.Host.Addr)
		w.cured(web, "-quick")
	}
}

func TestAdvertisedNetwork(t *testing.T) {
	play(t, map[string]func(w *world){
		"docker":           sameSettingOnAllHosts(installDocker),
		"provider-address": sameSettingOnAllHosts(func(a agent) { a.Host.IP("addr add 10.19.0.3/16 dev pub0") }),
		"floating-addresses": sameSettingOnAllHosts(func(a agent) {
			a.Host.IP("addr add 10.91.9.1/16 dev lo noprefixroute", "addr add 10.91.9.2/32 dev eth0", "addr add 10.91.9.3/32 dev pub0")
		}),
		"public-network": func(w *world) {
			a := w.addRented("-advertise=203.0.113.0/24", "-bind=0.0.0.0:7000")
			w.Join(a)
			w.part(a.MustRun(w, "members"), `203\.0\.113\.11:7000`)
		},
		"ipv6": func(w *world) {
			for i := range 2 {
				a := w.addRented("-advertise=fd00::/64")
				a.Host.IP(fmt.Sprintf("addr add fd00::%d/64 dev eth0", i+1), fmt.Sprintf("addr add fd00::1:%d/64 dev eth0 preferred_lft 0", i+1))
				w.Join(a)
			}
			w.announcesOnly(w.Agents[0], w.Agents[1], "fd00::2")
			w.cured(w.Agents[1], "-quick")
		},
		"point-to-point": func(w *world) {
			a := w.addRented("-advertise=10.8.0.0/24")
			addInterface(a, "tun0", "10.8.0.6 peer 10.8.0.5")
			w.Join(a)
			w.announcesOnly(a, a, "10.8.0.6")
		},
		"late-tunnel": func(w *world) {
			seed, a := w.start(1)[0], w.addRented("-advertise="+clusterNetwork)
			installDocker(a)
			a.Host.IP("-4 addr flush dev eth0")
			a.Launch(w, "-retry-join="+seed.Bind)
			a.AwaitLog(w, "Waiting up to 1m0s for an address: this host has no address in the network "+clusterNetwork)
			a.Host.IP("addr add " + a.Host.Addr + "/16 dev eth0")
			w.announcesOnly(seed, a, a.Host.Addr)
			w.must(a.AwaitReady(w.Context()))
			w.cured(a, "-quick")
			if strings.Contains(a.Log(), "cannot start") {
				w.Errorf("the agent warns of the address that it has waited for:\n%s", a.Log())
			}
		},
		"late-lease-beside-a-shared-address": func(w *world) {
			a := w.addRented("-advertise=" + clusterNetwork)
			a.Host.IP("-4 addr flush dev eth0", "addr add 10.91.9.1/32 dev lo")
			a.Launch(w)
			a.AwaitLog(w, "only the loopback interface has an address in the network")
			a.Host.IP("addr add " + a.Host.Addr + "/16 dev eth0")
			w.announcesOnly(a, a, a.Host.Addr)
		},
		"no-match": func(w *world) {
			a := w.addRented("-advertise=10.8.0.0/24")
			w.part(w.failsToStart(a), `Error: .*no address in the network 10.8.0.0/24 \(it has `+a.Host.Addr+`/16 on eth0, 203.0.113.11/24 on pub0\)`)
		},
		"tunnel-down": func(w *world) {
			const missing = "no address in the network " + clusterNetwork
			a := w.addRented("-advertise=" + clusterNetwork)
			installDocker(a)
			a.Host.IP("link set eth0 down")
			w.onlyWarns(a, missing)
			w.part(w.beforeStart(a, `^fail address: .*on eth0 \(down\)`), "bring up the interface for that network")
			a.Host.IP("link set eth0 up")
			w.start(1)
			w.Join(a)
			w.cured(a, "-quick")

			a.Host.IP("link set eth0 down")
			w.configure(a, `{"tags": {"v": "2"}}`)
			w.must(a.Signal(syscall.SIGHUP))
			a.AwaitLog(w, missing)
			w.awaitTag(a, "v=2")
		},
		"two-interfaces": func(w *world) {
			w.start(1)
			a := w.addRented("-advertise=10.0.0.0/8")
			a.Host.IP("addr add 10.19.0.3/16 dev pub0")
			both := a.Host.Addr + "/16 on eth0, 10.19.0.3/16 on pub0"
			w.onlyWarns(a, both)
			w.part(w.failsToStart(a), "Error: .*"+both)
			w.part(w.beforeStart(a, "^fail address: .*"+both), "to a smaller network, or to one address")
			for _, value := range []string{clusterNetwork, a.Host.Addr} {
				w.restart([]agent{a}, "-advertise="+value)
				w.cured(a, "-quick")
			}
		},
		"same-subnet-twice": func(w *world) {
			const hint = "over (eth0) or eth1, you can instead set 'interface'"
			seed, a := w.start(1)[0], w.addRented("-advertise="+clusterNetwork)
			addInterface(a, "eth1", "10.91.9.7/16 noprefixroute")
			w.onlyWarns(a, hint)
			w.part(w.failsToStart(a), "hint: .*"+hint)
			w.restart([]agent{a}, "-iface="+w.part(w.beforeStart(a, "^fail address: "), hint))
			w.announcesOnly(seed, a, a.Host.Addr)
			w.cured(a, "-quick")
		},
		"interface-would-not-start": func(w *world) {
			a := w.addRented("-advertise=10.0.0.0/8")
			a.Host.IP("addr add 10.19.0.3/16 dev pub0") // the first address there is public
			w.onlyWarns(a, "over eth0, you can")
			setFlags(a, "-bind=[::]")
			w.onlyWarns(a, "or to one address\n")
		},
		"podman-installed-later": func(w *world) {
			seed, a := w.start(1)[0], w.addWithSingleAddress()
			w.Join(a)
			w.AwaitAgreement()
			installPodman(a)
			a.AwaitLog(w, "a restart would advertise 10.88.0.1")
			line := w.part(describe(w.awaitFinding(a, "it would announce 10.88.0.1").Checks...), `replace the network .*("advertise": "[\d./]+")`)
			w.part(a.Log(), "replace the network .*"+line)
			// The second setting is that of the manual.
			for _, setting := range []string{line, `"advertise": "` + clusterNetwork + `"`} {
				w.configure(a, "{"+setting+"}")
				w.restart([]agent{a})
				w.announcesOnly(seed, a, a.Host.Addr)
				w.cured(a, "-quick")
			}
		},
		"podman-in-the-network": func(w *world) {
			seed, a := w.start(1)[0], w.addWithSingleAddress()
			installPodman(a)
			w.Join(a)
			a.AwaitLog(w, "advertised address changed to "+a.Host.Addr+" (was 10.88.0.1")
			w.awaitFinding(a, "it would announce 10.88.0.1")
			process.Eventually(w, "the seed lists the new address", func() error {
				if list := seed.MustRun(w, "members", "-status=alive"); !strings.Contains(list, a.Bind) {
					return errors.New(list)
				}
				return nil
			})
		},
		"selected-address": func(w *world) {
			a := w.addRented("-advertise=10.0.0.0/8")
			a.Host.IP("addr add 10.19.0.3/16 dev pub0")
			unbound := slices.Clone(a.Args)
			for flag, isInside := range map[string]bool{
				"-bind=" + a.Bind: true, "-iface=eth0": true, "-bind=203.0.113.11": false, "-iface=pub0": false,
			} {
				a.Args = slices.Clone(unbound)
				setFlags(a, flag)
				if !isInside {
					w.part(w.failsToStart(a), "listens only on 203.0.113.11, which is not in the network 10.0.0.0/8")
					continue
				}
				w.Join(a)
				w.announcesItsOwnAddress(a)
				a.Kill()
			}
		},
		"value-of-another-key": func(w *world) {
			a := w.addRented()
			installDocker(a)
			w.withFile(a, "/etc/nsswitch.conf", "hosts: files\n")
			for _, mistake := range []string{"-bind=eth0", "-bind=eth0:7946", "-advertise=eth0", "-bind=" + clusterNetwork, "-iface=" + clusterNetwork} {
				r := a.Run(w, "agent", mistake)
				testutil.Want(w, "hint for "+mistake, w.part(r.Stderr, `hint: .*(-advertise=[\d./]+)`), "-advertise="+clusterNetwork)
			}
			w.part(a.Run(w, "agent", "-bind=eth0", "-advertise="+clusterNetwork).Stderr, "hint: remove 'bind' .* already specifies that network")
		},
		"address-lost": func(w *world) {
			w.start(1)
			a := w.addRented("-advertise=" + clusterNetwork)
			w.Join(a)
			w.AwaitAgreement()
			a.Host.IP("-4 addr flush dev eth0")
			r := w.awaitFinding(a, "this host no longer has the address")
			w.part(describe(r.Checks...), "give this host another address in "+clusterNetwork)
			a.Host.IP("addr add 10.91.9.9/16 dev eth0")
			w.restart([]agent{a})
			w.cured(a, "-quick")
		},
		"address-lost-beside-another": func(w *world) {
			w.start(1)
			a := w.addRented("-advertise=" + clusterNetwork)
			a.Host.IP("-4 addr flush dev eth0", "addr add "+a.Host.Addr+"/32 dev eth0", "route add "+clusterNetwork+" dev eth0")
			addInterface(a, "eth2", "10.91.9.9/24")
			w.Join(a)
			a.Host.IP("link del eth2")
			r := w.awaitFinding(a, "this host no longer has the address")
			w.part(describe(r.Checks...), "restart the agent if the other members can reach "+a.Host.Addr+"/32 on eth0")
			w.restart([]agent{a})
			w.cured(a, "-quick")
		},
		"address-lost-beside-a-bridge": func(w *world) {
			w.start(1)
			a := w.addRented()
			a.Host.IP("link add guests up type bridge", "link add guest master guests up type veth peer name inner",
				"link set inner up", "addr add 10.77.0.1/24 dev guests")
			w.Join(a)
			w.AwaitAgreement()
			a.Host.IP("-4 addr flush dev eth0")
			r := w.awaitFinding(a, "this host no longer has the address")
			w.part(describe(r.Checks...), "restart the agent with -bind=ADDRESS")
		},
		"network-of-docker": func(w *world) {
			seed, a := w.start(1)[0], w.addRented("-advertise=172.16.0.0/12")
			installDocker(a)
			w.Join(a)
			remedy := w.diagnose(a, "^fail bridge: ")
			w.follow("set -advertise to their network")
			w.moveOffBridge(seed, a, w.part(remedy, `or (-advertise=[\d./]+)`))
			w.cured(a)
		},
		"former-address-is-right": func(w *world) {
			a, remedy := w.restartAtAbsentAddress()
			w.part(remedy, "fix -advertise and restart this agent")
			w.restart([]agent{a}, "-advertise="+a.Host.Addr)
			w.cured(a, "-quick")
		},
		"new-address-is-right": func(w *world) {
			a, remedy := w.restartAtAbsentAddress()
			w.paste(a, w.part(remedy, "serf leave"))
			_, err := a.Wait(process.Timeout)
			w.must(err)
			seed := w.Agents[0]
			seed.AwaitLog(w, "EventMemberLeave: "+a.Node)
			a.Host.IP("addr add " + absentAddr + "/16 dev eth0")
			w.Join(a)
			seed.AwaitLog(w, "EventMemberJoin: "+a.Node+" "+absentAddr)
			w.cured(a, "-quick")
		},
		"lapse-beside-a-floating-address": func(w *world) {
			const floating = "10.91.9.2"
			seed, a := w.start(1)[0], w.addRented("-advertise="+clusterNetwork)
			a.Host.IP("addr add "+floating+"/32 dev eth0", "route add "+seed.Host.Addr+" dev eth0 src "+floating)
			w.Join(a)
			w.AwaitAgreement()
			a.Host.IP("addr del " + a.Host.Addr + "/16 dev eth0")
			seed.AwaitLog(w, "EventMemberJoin: "+a.Node+" "+floating)
			a.Host.IP("addr add " + a.Host.Addr + "/16 dev eth0")
			process.Eventually(w, "the return to the host's own address", func() error {
				if out := seed.MustRun(w, "members", "-status=alive", "-name="+a.Node); !strings.Contains(out, a.Bind) {
					return fmt.Errorf("got %s", out)
				}
				return nil
			})
		},
		"docker-installed-later": dockerInstalledLater,
	})
}

// absentAddr is in clusterNetwork, but no host has it.
const absentAddr = "10.91.9.9"

// restartAtAbsentAddress restarts an agent with absentAddr before the members have noticed its
// crash. It returns the findings of doctor with their remedies.
func (w *world) restartAtAbsentAddress() (a agent, remedy string) {
	w.start(2)
	a = w.addRented()
	w.Join(a)
	w.AwaitAgreement()
	// A refused connection would let the members declare the failure sooner.
	a.Host.Filter("out tcp flags rst drop")
	w.restart([]agent{a}, "-advertise="+absentAddr)
	a.Host.Heal()
	return a, describe(w.awaitFinding(a, "and ignore its tags").Checks...)
}

// dockerInstalledLater follows the warning of an agent without "advertise".
func dockerInstalledLater(w *world) {
	seed, a := w.start(1)[0], w.addRented()
	w.Join(a)
	w.AwaitAgreement()
	w.cured(a, "-quick")
	installDocker(a)
	remedy := w.diagnoseQuickly(a, "^warn address: .* after a restart it would announce 172.16.0.1, the address of docker0")
	line := w.part(remedy, `"advertise": ".*"`)
	testutil.Want(w, "line", line, `"advertise": "`+clusterNetwork+`"`)
	a.AwaitLog(w, line)
	w.configure(a, "{"+line+"}")
	w.diagnoseQuickly(a, "^warn config: .*old values for: advertise => restart the agent")
	w.restart([]agent{a})
	w.cured(a, "-quick")
	w.announcesOnly(seed, a, a.Host.Addr)
}
