package config

import (
	"maps"
	"reflect"
	"slices"
	"time"
)

// Layer contains the values of one file or command line by the name of their key. Each is a string,
// int, bool, time.Duration, []string or map[string]string, according to the table keys.
type Layer map[string]any

// Merge returns c with the values of the layers, in this order. It changes neither c nor a layer.
func (c Config) Merge(layers ...Layer) Config {
	c.Tags = maps.Clone(c.Tags)
	followsProfile := c.LeaveTimeout == c.defaultLeaveTimeout()
	c.clipLists()
	for _, l := range layers {
		for _, k := range keys {
			if v, ok := l[k.name]; ok {
				k.merge(k.field(&c), v)
				followsProfile = followsProfile && (k.name != "leave_timeout" || k.isUnset(v))
			}
		}
	}
	c.clipLists()
	if followsProfile {
		c.LeaveTimeout = c.defaultLeaveTimeout()
	}
	return c
}

// clipLists removes the spare capacity of all lists, so that appending to one cannot change a copy
// of c.
func (c *Config) clipLists() {
	for _, k := range keys {
		if list, ok := k.field(c).(*[]string); ok {
			*list = slices.Clip(*list)
		}
	}
}

// defaultLeaveTimeout returns the default of leave_timeout. A leave takes several gossip intervals,
// which are longer with the profile "wan".
func (c Config) defaultLeaveTimeout() time.Duration {
	least := 3 * time.Second
	if c.Profile == "wan" {
		least = 8 * time.Second
	}
	return max(least, 15*min(c.GossipInterval, gossipIntervalMax))
}

// merge applies the value v of a layer to the field.
func (k key) merge(field, v any) {
	if k.isUnset(v) {
		return
	}
	switch field := field.(type) {
	case *[]string:
		*field = append(*field, v.([]string)...)
	case *map[string]string:
		if *field == nil {
			*field = make(map[string]string)
		}
		maps.Copy(*field, v.(map[string]string))
	default:
		reflect.ValueOf(field).Elem().Set(reflect.ValueOf(v))
	}
}

// isUnset reports whether v, the value of k in a layer, leaves the earlier value as it is.
func (k key) isUnset(v any) bool {
	switch v := v.(type) {
	case string:
		return v == ""
	case int:
		return v == 0 || (v < 0 && k.name == "protocol")
	case time.Duration:
		return v == 0 && !k.zero
	case []string:
		return len(v) == 0
	}
	return false
}

// switchedOff returns the names of the booleans that one file enables and a later file disables,
// unless an override contains them.
func switchedOff(files, overrides []Layer) []string {
	var names []string
	for _, k := range keys {
		var on, off bool
		for _, l := range files {
			if v, isSet := l[k.name].(bool); isSet {
				on, off = on || v, !v
			}
		}
		overridden := slices.ContainsFunc(overrides, func(l Layer) bool { return l[k.name] != nil })
		if on && off && !overridden {
			names = append(names, k.name)
		}
	}
	return names
}

// ApplyReload copies the values that can change while an agent runs from loaded to c. It returns
// the names of the other keys whose values differ.
func (c *Config) ApplyReload(loaded Config) (restart []string) {
	if c.RPCAuthFile != "" && c.RPCAuthFile == loaded.RPCAuthFile {
		loaded.RPCAuth = c.RPCAuth // the agent follows that file
	}
	for _, k := range keys {
		switch {
		case k.reloadable:
			k.in(c).Set(k.in(&loaded))
		case !equal(k.field(c), k.field(&loaded)):
			restart = append(restart, k.name)
		}
	}
	return restart
}

// Changes returns the names of the keys whose values differ in loaded: those that a reload applies,
// and the others.
func (c Config) Changes(loaded Config) (reload, restart []string) {
	for _, k := range keys {
		if k.reloadable && !equal(k.field(&c), k.field(&loaded)) {
			reload = append(reload, k.name)
		}
	}
	return reload, c.ApplyReload(loaded)
}

// equal compares two fields. Empty and nil lists or maps are equal.
func equal(a, b any) bool {
	x, y := reflect.ValueOf(a).Elem(), reflect.ValueOf(b).Elem()
	if kind := x.Kind(); (kind == reflect.Slice || kind == reflect.Map) && x.Len() == 0 && y.Len() == 0 {
		return true
	}
	return reflect.DeepEqual(x.Interface(), y.Interface())
}
