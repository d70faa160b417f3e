package config

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"serf/agent/shared/addrlist"
)

// MarshalJSONFile returns c as a configuration file that Load can read. It omits secrets. omitted
// has the names of those that are set. Timing keys that are not set have the values of the profile.
func (c Config) MarshalJSONFile() (content []byte, omitted []string) {
	c = c.withProfileTiming()
	file, inner := make(map[string]any), make(map[string]any)
	for _, k := range keys {
		value := k.jsonValue(&c)
		if k.secret {
			if value != "" && !c.inFile(k) {
				omitted = append(omitted, k.name)
			}
			continue
		}
		if addrs, isList := value.([]string); isList && k.hasJoinAddrs() && redactAddrs(addrs) {
			omitted = append(omitted, k.name)
		}
		if name, ok := strings.CutPrefix(k.name, "mdns."); ok {
			inner[name] = value
		} else {
			file[k.name] = value
		}
	}
	file["mdns"] = inner
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false) // event handlers often contain >, < and &
	e.SetIndent("", "  ")
	if err := e.Encode(file); err != nil {
		panic(err) // texts, numbers, lists and maps can always be encoded
	}
	return text.Bytes(), omitted
}

// redactAddrs truncates the join addresses that may contain a secret, and reports whether there
// are any.
func redactAddrs(addrs []string) (found bool) {
	for i, addr := range addrs {
		addrs[i] = addrlist.RedactExceptPaths(addr)
		found = found || addrs[i] != addr
	}
	return found
}

// inFile reports whether c names a file that contains the secret of k.
func (c Config) inFile(k key) bool {
	return slices.ContainsFunc(keys, func(f key) bool { return f.secretOf == k.name && f.in(&c).String() != "" })
}

// jsonValue returns the value of k in c for JSON.
func (k key) jsonValue(c *Config) any {
	switch v := k.field(c).(type) {
	case *time.Duration:
		return shortDuration(*v)
	case *[]string:
		return append([]string{}, *v...)
	case *map[string]string:
		if *v == nil {
			return map[string]string{}
		}
	}
	return k.in(c).Interface()
}
