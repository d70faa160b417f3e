package prune

import (
	"regexp"
	"strings"
	"testing"
	"unicode"

	"golang.org/x/text/unicode/norm"
	"pgregory.net/rapid"

	"serf/sim/testutil"
)

func TestNamesAreFoundInAnyOutput(t *testing.T) {
	for _, tt := range []struct {
		name, output string
		want         bool
	}{
		{"web3", "web3", true},
		{"web3", "web30 web3-b web3_b aweb3 a-web3 web", false},
		{"web3", "NAME\r\n\n\"web1\",\tweb2\n WEB3 \r", true},
		{"web3", `[{"Name":"web3"}]`, true},
		{"web3", "web3:stopped", true},
		{"web3", "zones/a/instances/web3", true},
		{"web3", "“web3”\u00a0", true},
		{"web3", "web1\x00web3\x00", true},
		{"web3", "web1 \x1b[1;31mweb3\x1b[0m", true},
		{"web3", `"web1\nweb3"`, true},
		{"web3", `"\u001b[31mweb3\u001b[0m"`, true},
		{"büro", `"b\u00fcro"`, true},
		{"büro", `"bu\u0308ro"`, true},
		{"büro", "BU\u0308RO", true},
		{"bu\u0308ro", "BÜRO", true},
		{"\u01f0", "J\u030c", true}, // only the small letter has a composed form
		{"vi\u1ec7t", "vie\u0302\u0323t", true},
		{"büro", "buro", false},
		{"web3", "web3™", true},
		{`a\nb`, `a\nb`, true},
		{"web3", "\ufeffweb3\r\n", true},
		{"web3", "\xff\xfew\x00e\x00b\x003\x00", true},
		{"web3", "w\x00e\x00b\x003\x00", true},
		{"büro", "\xfe\xff\x00B\x00\xdc\x00R\x00O", true},
		{"web3", "b\xfcro web3", true},
		{"b\xfcro", "b\xfcro", true},
		{"web-3", "WEB_3", true},
		{"web_3", "web-3", true},
		{"c d", "web1\nc d\n", true},
		{" c d ", "c d", true},
		{" ", "web1", true},
		{"a b", "a\nb", false},
		{"it's", "it's", true},
		{"*", "web1", false},
		{"-v", "web1", false},
		{"web.", "web1", false},

		{"web3", "web3.example.com.", true},
		{"ip-10-0-0-2.ec2.internal", "ip-10-0-0-2\n", true},
		{"ip-10-0-0-2.ec2.internal", "ip-10-0-0-20\n", false},
		{"web3.east.example", "web3.west.example", false},
		{"app.example", "my.app", false},
		{"10.0.0.2", "10.0.0.20 10", false},
		{"web.3", "web.1 web", false},
	} {
		if got := findHosts([]byte(tt.output), []string{tt.name}).mayExist(tt.name); got != tt.want {
			t.Errorf("%q in %q: got %v, want %v", tt.name, tt.output, got, tt.want)
		}
	}
}

func TestAccentsMatchInEachNormalizationForm(t *testing.T) {
	for r := range unicode.MaxRune {
		letter := string(r)
		isSampled := !unicode.Is(unicode.Hangul, r) || r%100 == 0 // all syllables would take seconds
		if !unicode.IsLetter(r) || !isSampled || norm.NFD.IsNormalString(letter) {
			continue
		}
		forms := []string{letter, norm.NFC.String(letter), norm.NFD.String(letter)}
		for _, inName := range forms {
			for _, inList := range forms {
				name, output := inName+"-b"+inName+".example", "web1\n"+inList+"-B"+inList+"\n"
				if !findHosts([]byte(output), []string{name}).mayExist(name) {
					t.Fatalf("%+q is not found in %+q", name, output)
				}
			}
		}
	}
}

func TestListOfOneDomainDoesNotConfirmAnother(t *testing.T) {
	alive := []string{"db.east", "web1.east", "web1.west"}
	testutil.WantList(t, "short names", findHosts([]byte("db web1"), alive).unconfirmed(alive), "web1.east", "web1.west")
	testutil.WantList(t, "whole names", findHosts([]byte("db web1.east web1.west"), alive).unconfirmed(alive))
}

// The script that users have pasted keeps a name if grep -qiwF finds it, with _ in place of each -.
func TestNamesThatThePastedScriptKeepsAreKept(t *testing.T) {
	part := rapid.SampledFrom([]string{"a", "B", "1", "-", "_", ".", " ", ":", "\n", "\r", "\"", "é", "É", "\ufeff"})
	text := func(t *rapid.T, label string, least int) string {
		return strings.Join(rapid.SliceOfN(part, least, 4).Draw(t, label), "")
	}
	rapid.Check(t, func(t *rapid.T) {
		name := text(t, "name", 1)
		output := text(t, "before", 0) + strings.ToUpper(name) + text(t, "after", 0)
		word := regexp.QuoteMeta(strings.ReplaceAll(name, "-", "_"))
		isKept := regexp.MustCompile(`(?i)(^|\W)` + word + `(\W|$)`).MatchString(strings.ReplaceAll(output, "-", "_"))
		if isKept && !findHosts([]byte(output), []string{name}).mayExist(name) {
			t.Fatalf("%q is not found in %q", name, output)
		}
	})
}

func TestHostIsNotPrunedBecauseOfAnEncoding(t *testing.T) {
	const want = "list-hosts: line 7 of its output is not valid UTF-8 and may refer to büro; make it print UTF-8"
	for _, status := range []string{"failed", "alive"} {
		s := newSite()
		s.hosts += "b\xfcro\n"
		gone, err := s.gone(t.Context())
		testutil.Require(t, err)
		testutil.WantList(t, "with only ASCII names", gone, "w2", "web3")

		s.set("büro", status, "role=worker")
		if gone, err = s.gone(t.Context()); gone != nil || err == nil || err.Error() != want {
			t.Errorf("%s: got %q, %v, want %s", status, gone, err, want)
		}

		s.hosts = newSite().hosts + "büro\n"
		s.set("küche", "failed", "role=worker")
		gone, err = s.gone(t.Context())
		testutil.Require(t, err)
		testutil.WantList(t, "in UTF-8", gone, "küche", "w2", "web3")
	}
}
