package httpapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// decodeDescription decodes openapi.json.
func decodeDescription(t *testing.T, to any) {
	t.Helper()
	content, err := files.ReadFile("openapi.json")
	testutil.Require(t, err)
	testutil.Require(t, json.Unmarshal(content, to))
}

// The error of a key operation contains its result. Problem has copies of these properties, because
// oapi-codegen cannot follow references to them.
func TestProblemHasThePropertiesOfKeyResult(t *testing.T) {
	var d struct {
		Components struct {
			Schemas map[string]struct{ Properties map[string]any }
		}
	}
	decodeDescription(t, &d)
	originals := d.Components.Schemas["KeyResult"].Properties
	if len(originals) == 0 {
		t.Fatal("KeyResult does not have any properties")
	}
	for name, want := range originals {
		testutil.WantEqual(t, "the property "+name+" of Problem", d.Components.Schemas["Problem"].Properties[name], want)
	}
}

// oapi-codegen rejects a reference to a part of a component. If an enum has no type, its client
// fails to read the value.
func TestOpenAPIAvoidsFormsThatBreakGenerators(t *testing.T) {
	var references, enums int
	var check func(path string, value any)
	check = func(path string, value any) {
		switch v := value.(type) {
		case []any:
			for i, item := range v {
				check(fmt.Sprint(path, "/", i), item)
			}
		case map[string]any:
			if target, ok := v["$ref"].(string); ok {
				references++
				if !strings.HasPrefix(target, "#/components/") || strings.Count(target, "/") != 3 {
					t.Errorf("%s refers to %s, want a whole component", path, target)
				}
			}
			if v["enum"] != nil {
				enums++
				if v["type"] == nil {
					t.Errorf("%s has an enum without a type", path)
				}
			}
			for key, item := range v {
				check(path+"/"+key, item)
			}
		}
	}
	var d any
	decodeDescription(t, &d)
	check("#", d)
	if references == 0 || enums == 0 {
		t.Errorf("found %d references and %d enums, want some of each", references, enums)
	}
}
