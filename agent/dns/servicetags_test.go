package dns

import (
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"serf/eventbus"
)

func TestOnlyAServiceThatIsUpWithAPortIsListed(t *testing.T) {
	for tags, want := range map[string]string{
		"port_http=80 down_http=81":    "10.0.0.1",
		"port_http=80 drain_http=disk": "10.0.0.1",
		"PORT_Http=80":                 "10.0.0.1", // names in DNS have no case
		"port_http=x down_http=80":     "",
		"down_http=80 drain_http=disk": "",
		"port_http=0":                  "",
		"port_http=65616":              "",
		"port_http=80,443":             "",
	} {
		z := newZone(member("web1", "10.0.0.1:7946", eventbus.StatusAlive, strings.Fields(tags)...))
		if got := texts(ask(t, z, message(t, "http.service.serf.internal.", dnsmessage.TypeA, nil)).Answers); got != want {
			t.Errorf("%s: got %q, want %q", tags, got, want)
		}
	}
}
