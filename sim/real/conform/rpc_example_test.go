//go:build real

package conform

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var rpcExampleChecks = []check{
	{"1", "example-of-the-manual", dropIn, inRPCExample,
		"A client that sends the requests of the example receives its replies and its record.", func(t *trial) {
			page, err := os.ReadFile(filepath.Join(root(), rpcPage))
			t.must(err, "read the example")
			lines := regexp.MustCompile(`(?m)^([<>]) (\{.*\})$`).FindAllStringSubmatch(string(page), -1)
			t.expect(len(lines) > 10, "the lines of the example", lines)
			c := t.agent().dialRPC()
			for _, line := range lines {
				want := t.parseExample(line[2])
				if line[1] == ">" {
					c.write(want)
					continue
				}
				var got fields
				c.read(&got)
				if payload, isBinary := got["Payload"].([]byte); isBinary {
					got["Payload"] = string(payload)
				}
				t.equal("value", plain(jsonOf(got)), plain(jsonOf(want)))
			}
		}},
}

// parseExample parses a JSON object whose numbers are integers.
func (t *trial) parseExample(text string) (f fields) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	t.must(d.Decode(&f), "parse "+text)
	for key, value := range f {
		if number, isNumber := value.(json.Number); isNumber {
			n, err := number.Int64()
			t.must(err, "parse "+text)
			f[key] = n
		}
	}
	return f
}
