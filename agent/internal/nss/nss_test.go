package nss

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// fakeGetent is a command that knows two names, as getent of the C library prints them.
const fakeGetent = `#!/bin/sh
[ "$1 $2" = "ahosts --" ] || exit 1
case $3 in
db1.localhost) printf '::1             STREAM db1.localhost\n::1             DGRAM  \n127.0.0.1       STREAM \n' ;;
printer.local) echo 'fe80::7%eth0    STREAM printer.local' ;;
broken) exit 3 ;;
*) exit 2 ;;
esac
`

func TestLookupUsesNameServiceSwitch(t *testing.T) {
	plain := testutil.FixedNames{
		"db1.localhost": {netip.MustParseAddr("10.0.0.1")}, "broken": {netip.MustParseAddr("10.0.0.2")}, "known.dns": nil,
	}
	const unknown = "lookup %s: no such host"
	for _, tt := range []struct{ hosts, getent, host, want string }{
		{"hosts: files myhostname dns", "", "db1.localhost", "[::1 127.0.0.1] <nil>"},
		{"hosts:\tfiles mdns4_minimal [NOTFOUND=return] dns # old", "", "printer.local", "[fe80::7%eth0] <nil>"},
		{"hosts: files myhostname dns", "", "nope", "[] " + fmt.Sprintf(unknown, "nope")},
		{"hosts: files myhostname dns", "", "broken", "[10.0.0.2] <nil>"},
		{"hosts: files [SUCCESS=return NOTFOUND=continue] dns", "", "db1.localhost", "[10.0.0.1] <nil>"},
		{"#hosts: files myhostname\npasswd: files sss", "", "db1.localhost", "[10.0.0.1] <nil>"},
		{"hosts: files myhostname sss dns", "/no/getent", "db1.localhost", "[10.0.0.1] <nil>"},
		{"hosts: files myhostname sss dns", "/no/getent", "nope", "[] " + fmt.Sprintf(unknown, "nope") +
			" (checked only /etc/hosts and DNS, not myhostname, sss: fork/exec /no/getent: no such file or directory)"},
	} {
		dir := t.TempDir()
		r := Resolver{config: filepath.Join(dir, "nsswitch.conf"), getent: tt.getent, plain: plain}
		testutil.WriteFile(t, r.config, tt.hosts+"\n")
		if r.getent == "" {
			r.getent = filepath.Join(dir, "getent")
			if err := os.WriteFile(r.getent, []byte(fakeGetent), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		addrs, err := r.LookupNetIP(t.Context(), "ip", tt.host)
		if got := fmt.Sprint(addrs, err); got != tt.want {
			t.Errorf("%q, %s: got %s, want %s", tt.hosts, tt.host, got, tt.want)
		}
	}
}

func TestLookupReturnsOnlyTheRequestedFamily(t *testing.T) {
	dir := t.TempDir()
	r := Resolver{config: filepath.Join(dir, "nsswitch.conf"), getent: filepath.Join(dir, "getent")}
	testutil.WriteFile(t, r.config, "hosts: files myhostname\n")
	if err := os.WriteFile(r.getent, []byte(fakeGetent), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ network, host, want string }{
		{"ip4", "db1.localhost", "[127.0.0.1] <nil>"},
		{"ip6", "db1.localhost", "[::1] <nil>"},
		{"ip4", "printer.local", "[] lookup printer.local: no such host"},
	} {
		if got := fmt.Sprint(r.LookupNetIP(t.Context(), tt.network, tt.host)); got != tt.want {
			t.Errorf("%s, %s: got %s, want %s", tt.network, tt.host, got, tt.want)
		}
	}
}

func TestDialUsesGetent(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	dir := t.TempDir()
	r := Resolver{config: filepath.Join(dir, "nsswitch.conf"), getent: filepath.Join(dir, "getent")}
	testutil.WriteFile(t, r.config, "hosts: files myhostname\n")
	if err := os.WriteFile(r.getent, []byte(fakeGetent), 0o755); err != nil {
		t.Fatal(err)
	}
	withoutDNS := net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("no name server")
	}}}
	for host, want := range map[string]string{"db1.localhost": "<nil>", "nope.invalid": "dial tcp: lookup nope.invalid"} {
		conn, err := r.Dial(t.Context(), withoutDNS, "tcp", net.JoinHostPort(host, port))
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", host, err, want)
		}
		if err == nil {
			_ = conn.Close()
		}
	}
}

func TestLookupUsesDNSWithoutNameServiceSwitch(t *testing.T) {
	want := netip.MustParseAddr("10.0.0.1")
	r := Resolver{config: filepath.Join(t.TempDir(), "missing"), getent: "/no/getent", plain: testutil.FixedNames{"a": {want}}}
	if got, err := r.LookupNetIP(t.Context(), "ip", "a"); len(got) != 1 || got[0] != want || err != nil {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestUnknownNameMayBeAnOutage(t *testing.T) {
	dir := t.TempDir()
	r := Resolver{config: filepath.Join(dir, "nsswitch.conf"), getent: filepath.Join(dir, "getent"), plain: testutil.FixedNames{}}
	testutil.Require(t, os.WriteFile(r.getent, []byte(fakeGetent), 0o755))
	for _, tt := range []struct {
		sources, host string
		want          bool
	}{
		{"files dns myhostname", "nope", true},
		{"files resolve [!UNAVAIL=return] myhostname", "nope", true},
		{"files myhostname", "nope", false},              // no server is asked
		{"files dns", "nope", false},                     // package net reports an outage
		{"files dns myhostname", "printer.local", false}, // it has only an IPv6 address
	} {
		testutil.WriteFile(t, r.config, "hosts: "+tt.sources+"\n")
		_, err := r.LookupNetIP(t.Context(), "ip4", tt.host)
		if e, ok := errors.AsType[*net.DNSError](err); !ok || !e.IsNotFound || errors.Is(err, ErrUncertain) != tt.want {
			t.Errorf("%s, %s: got %#v, want an unknown name that is uncertain: %v", tt.sources, tt.host, err, tt.want)
		}
	}
}
