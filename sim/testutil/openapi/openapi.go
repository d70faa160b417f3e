// Package openapi checks HTTP responses against their description. It is not part of testutil,
// because its library needs 8 ms at each start of a test program. Its API is not stable.
package openapi

import (
	"fmt"
	"mime"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// Description is an OpenAPI description. It checks responses of a server.
type Description struct {
	Operations []string // such as "GET /v1/members"
	doc        map[string]any
	compiler   *jsonschema.Compiler
}

// Parse parses an OpenAPI description.
func Parse(text string) (*Description, error) {
	d := &Description{compiler: jsonschema.NewCompiler()}
	doc, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	d.doc, _ = doc.(map[string]any)
	rejectOtherFields(doc)
	paths, _ := d.doc["paths"].(map[string]any)
	for path, methods := range paths {
		for method := range methods.(map[string]any) {
			d.Operations = append(d.Operations, strings.ToUpper(method)+" "+path)
		}
	}
	slices.Sort(d.Operations)
	return d, d.compiler.AddResource("openapi.json", doc)
}

// rejectOtherFields changes all schemas so that they reject fields without a description.
func rejectOtherFields(v any) {
	switch v := v.(type) {
	case map[string]any:
		_, hasFields := v["properties"].(map[string]any)
		if _, isSet := v["additionalProperties"]; hasFields && !isSet {
			v["additionalProperties"] = false
		}
		for _, child := range v {
			rejectOtherFields(child)
		}
	case []any:
		for _, child := range v {
			rejectOtherFields(child)
		}
	}
}

// Check returns an error if a response does not fit the description of its operation.
func (d *Description) Check(operation string, status int, contentType, body string) error {
	method, path, _ := strings.Cut(operation, " ")
	pointer := []string{"paths", path, strings.ToLower(method), "responses", strconv.Itoa(status)}
	if d.at(pointer) == nil {
		pointer[4] = "default"
	}
	response, _ := d.at(pointer).(map[string]any)
	// The default response describes only errors.
	if response == nil || (pointer[4] == "default" && status < 400) {
		return fmt.Errorf("%s: status %d is not described", operation, status)
	}
	if ref, ok := response["$ref"].(string); ok {
		pointer = strings.Split(strings.TrimPrefix(ref, "#/"), "/")
		response, _ = d.at(pointer).(map[string]any)
	}
	if response["content"] == nil {
		if body != "" {
			return fmt.Errorf("%s: status %d has the undescribed body %q", operation, status, body)
		}
		return nil
	}
	kind, _, _ := mime.ParseMediaType(contentType)
	pointer = append(pointer, "content", kind, "schema")
	if d.at(pointer) == nil {
		return fmt.Errorf("%s: content type %q of status %d is not described", operation, contentType, status)
	}
	if !strings.HasSuffix(kind, "json") {
		return nil
	}
	return d.validate(pointer, body)
}

// CheckSchema returns an error if a JSON text does not fit a schema of the components.
func (d *Description) CheckSchema(name, text string) error {
	return d.validate([]string{"components", "schemas", name}, text)
}

func (d *Description) validate(pointer []string, text string) error {
	escape := strings.NewReplacer("~", "~0", "/", "~1", "{", "%7B", "}", "%7D")
	var url strings.Builder
	url.WriteString("openapi.json#")
	for _, name := range pointer {
		url.WriteString("/" + escape.Replace(name))
	}
	schema, err := d.compiler.Compile(url.String())
	if err != nil {
		return err
	}
	value, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil {
		return fmt.Errorf("invalid JSON %q: %w", text, err)
	}
	if err := schema.Validate(value); err != nil {
		return fmt.Errorf("%w in %s", err, text)
	}
	return nil
}

// at returns the value at a path of field names, or nil.
func (d *Description) at(pointer []string) any {
	var v any = d.doc
	for _, name := range pointer {
		fields, _ := v.(map[string]any)
		v = fields[name]
	}
	return v
}
