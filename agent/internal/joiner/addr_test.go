package joiner

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/membership"
	"serf/sim/testutil"
)

func TestJoinAddressVectors(t *testing.T) {
	var file struct {
		EnsurePort []struct {
			In      string `json:"in"`
			HasPort bool   `json:"has_port"`
			Want    string `json:"with_default_8301"`
		} `json:"ensure_port"`
	}
	testutil.ReadVectors(t, "join_addresses.json", &file)
	for _, v := range file.EnsurePort {
		p, err := parseJoinAddr(v.In, 8301)
		if v.In == "" {
			if err == nil {
				t.Errorf("an empty address gave %+v", p)
			}
			continue
		}
		if got := net.JoinHostPort(p.host, fmt.Sprint(p.port)); got != v.Want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", v.In, got, err, v.Want)
		}
		if got := p.port != 8301; got != v.HasPort {
			t.Errorf("%q: has port: got %v, want %v", v.In, got, v.HasPort)
		}
	}
}

func TestJoinAddressMayNameTheMember(t *testing.T) {
	for text, want := range map[string]joinAddr{
		"n1/10.0.0.1":      {name: "n1", host: "10.0.0.1", port: 7946},
		"n1/[::1]:99":      {name: "n1", host: "::1", port: 99},
		"n1/::1":           {name: "n1", host: "::1", port: 7946},
		"a.example:1":      {host: "a.example", port: 1},
		"n1/a.example:123": {name: "n1", host: "a.example", port: 123},
	} {
		want.text = text
		if got, err := parseJoinAddr(text, 7946); got != want || err != nil {
			t.Errorf("%q: got %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestHostMayHaveTheNameOfAKindOfList(t *testing.T) {
	for _, host := range []string{"dns", "srv", "dnssrv", "file", "exec"} {
		for _, text := range []string{host, host + ":7946", "n/" + host} {
			got, err := Resolve(t.Context(), testutil.FixedNames{host: {netip.IPv6Loopback()}}, text, 7946)
			if fmt.Sprint(got, err) != "[[::1]:7946] <nil>" {
				t.Errorf("%s: got %v, %v", text, got, err)
			}
		}
	}
}

func TestInvalidJoinAddressErrors(t *testing.T) {
	for _, text := range []string{"", "/10.0.0.1", "n1/", "10.0.0.1:", "10.0.0.1:x", "10.0.0.1:70000", "10.0.0.1:0", "[::1", "[::1]99", "[::1]:", "[]", ":1"} {
		_, err := parseJoinAddr(text, 7946)
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("%q", text)) {
			t.Errorf("%q: got %v, want an error that quotes it", text, err)
		}
	}
}

func TestAllAddressesOfHostNameAreTried(t *testing.T) {
	r := testutil.FixedNames{"two": {netip.MustParseAddr("::ffff:10.0.0.1"), netip.MustParseAddr("fd00::1")}}
	targets, failures := resolveAll(t.Context(), r, listEntries([]string{"n/two:5", "10.0.0.1:5", "nope:7"}), 7946)
	want := []membership.JoinTarget{
		{Name: "n", Addr: netip.MustParseAddrPort("10.0.0.1:5")},
		{Name: "n", Addr: netip.MustParseAddrPort("[fd00::1]:5")},
	}
	if fmt.Sprint(targets) != fmt.Sprint(want) {
		t.Errorf("targets: got %v, want %v", targets, want)
	}
	if got, want := fmt.Sprint(failures), "[failed to resolve nope:7: lookup nope: no such host]"; got != want {
		t.Errorf("failures: got %s, want %s", got, want)
	}
}

func TestHostNameLookupsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		many := make([]netip.Addr, 1000)
		for i := range many {
			many[i] = netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
		}
		addrs := []string{"many", "10.1.1.1"}
		for range 2 * lookUpsMax {
			addrs = append(addrs, "hangs")
		}
		start := time.Now()
		targets, failures := resolveAll(t.Context(), testutil.FixedNames{"many": many}, listEntries(addrs), 7946)
		if got, want := len(targets), hostAddrsMax+1; got != want {
			t.Errorf("%d targets, want %d", got, want)
		}
		if got, want := len(failures), 2*lookUpsMax; got != want {
			t.Errorf("%d failures, want %d", got, want)
		}
		if got := time.Since(start); got < 2*lookUpTimeout || got > 3*lookUpTimeout {
			t.Errorf("took %v", got)
		}
	})
}

func FuzzParseJoinAddr(f *testing.F) {
	for _, s := range []string{"host", "host:1", "n/[::1]:2", "::1", "[", "]:", "a/b/c", "%", "a]", "[a[]:1", "n/[::1]", "dns", "dns+", "dns+a:1", "srv+a", "file:", "exec:a b"} {
		f.Add(s)
	}
	// parseJoinAddr quotes this invalid port three times, twice in an error that it discards.
	// Quoting turns each byte into four.
	f.Add("a:" + strings.Repeat("\xf5", 16<<10) + "=b")
	f.Fuzz(func(t *testing.T, text string) {
		var p joinAddr
		var err error
		limit := 128*len(text) + 64<<10
		testutil.CheckMemoryLimit(t, len(text), limit, func() { p, err = parseJoinAddr(text, 7946) })
		if list, listErr := parseJoinList(text); list != nil || listErr != nil {
			if !strings.ContainsAny(text, "+:") || (Validate(text) == nil) != (list != nil) {
				t.Fatalf("%q is taken for the list %+v, %v", text, list, listErr)
			}
			return
		}
		if wrong := Validate(text); (wrong == nil) != (err == nil) {
			t.Fatalf("%q: got %v, Validate returns %v", text, err, wrong)
		}
		if err != nil {
			return
		}
		written := fmt.Sprintf("[%s]:%d", p.host, p.port)
		if p.name != "" {
			written = p.name + "/" + written
		}
		if again, err := parseJoinAddr(written, 1); err != nil || again.name != p.name || again.host != p.host || again.port != p.port {
			t.Fatalf("%q is %+v, but %q is %+v, %v", text, p, written, again, err)
		}
		if p.host == "" || p.port == 0 || strings.Contains(p.name, "/") {
			t.Fatalf("%q was accepted as %+v", text, p)
		}
	})
}

func TestSettingsForACloudAreNotLookedUp(t *testing.T) {
	ip := []netip.Addr{netip.MustParseAddr("10.0.0.1")}
	r := testutil.FixedNames{"provider=aws token=b": ip, "b": ip}
	for addr, want := range map[string]int{
		"provider=aws token=b": 0, "dns+provider=aws token=b": 0, "provider=aws key=a/b": 0, "secret_access_key=a/b": 0,
		"zone=a/b": 1, "token=a/10.0.0.1": 1, // names of members
	} {
		addrs, _ := Resolve(t.Context(), r, addr, 7946)
		testutil.Want(t, addr, len(addrs), want)
	}
}
