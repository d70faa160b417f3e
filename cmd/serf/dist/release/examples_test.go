//go:build real

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"serf/cmd/internal/daemon/config"
)

const examples = root + "/docs/examples"

func readExample(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestExamplesUseKnownVariables(t *testing.T) {
	files, err := filepath.Glob(examples + "/*.yaml")
	if err != nil || len(files) != 3 {
		t.Fatalf("examples: got %v, %v, want 3", files, err)
	}
	for _, file := range files {
		variables := regexp.MustCompile(`SERF_AGENT_\w+`).FindAllString(readExample(t, file), -1)
		if len(variables) < 4 {
			t.Errorf("%s: got variables %q, want at least 4", file, variables)
		}
		for i := range variables {
			variables[i] += "=x"
		}
		for _, warning := range config.UnknownVariables(variables) {
			t.Errorf("%s: %s", file, warning)
		}
	}
}

func TestComposeAcceptsExample(t *testing.T) {
	cmd := exec.Command("docker-compose", "-f", "compose.yaml", "config")
	cmd.Dir = examples
	cmd.Env = append(os.Environ(), "SERF_VERSION=1.2.3")
	if got := run(t, cmd); !strings.Contains(got, "image: serf:1.2.3") {
		t.Errorf("configuration: got %s, want the image", got)
	}
}

func TestKubernetesExamplesMatchSchemas(t *testing.T) {
	schemas := kubernetesSchemas(t)
	for _, name := range []string{"kubernetes.yaml", "kubernetes-statefulset.yaml"} {
		text := readExample(t, filepath.Join(examples, name))
		for _, err := range schemas.check(t, text) {
			t.Errorf("%s: %v", name, err)
		}
		wrong := strings.Replace(text, "port: 7946}", "port: gossip}", 1) + "  misspelled: true\n"
		if errs := schemas.check(t, wrong); len(errs) != 2 {
			t.Errorf("%s with two errors: got %v", name, errs)
		}
	}
}

// schemaSet contains the schemas of Kubernetes by apiVersion.
type schemaSet map[string]*jsonschema.Compiler

// kubernetesSchemas returns the newest schemas in the module of kubectl-validate. They are used
// without that program, because it takes minutes to compile.
func kubernetesSchemas(t *testing.T) schemaSet {
	t.Helper()
	var module struct{ Dir string }
	if err := json.Unmarshal([]byte(run(t, exec.Command("go", "mod", "download", "-json", "sigs.k8s.io/kubectl-validate@v0.0.4"))), &module); err != nil {
		t.Fatal(err)
	}
	set := make(schemaSet)
	for apiVersion, file := range map[string]string{"v1": "api/v1.json", "apps/v1": "apis/apps/v1.json"} {
		text := readExample(t, filepath.Join(module.Dir, "pkg/openapiclient/builtins/1.30", file))
		doc, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		for _, schema := range doc.(map[string]any)["components"].(map[string]any)["schemas"].(map[string]any) {
			if s := schema.(map[string]any); s["properties"] != nil {
				s["additionalProperties"] = false // misspelled names are errors
			}
		}
		set[apiVersion] = jsonschema.NewCompiler()
		if err := set[apiVersion].AddResource("schemas.json", doc); err != nil {
			t.Fatal(err)
		}
	}
	return set
}

// check returns the errors in a YAML file with several objects.
func (set schemaSet) check(t *testing.T, text string) (errs []error) {
	t.Helper()
	cmd := exec.Command("python3", "-c", "import json, sys, yaml; json.dump(list(yaml.safe_load_all(sys.stdin)), sys.stdout)")
	cmd.Stdin = strings.NewReader(text)
	objects, err := jsonschema.UnmarshalJSON(strings.NewReader(run(t, cmd)))
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]string{"Service": "core", "DaemonSet": "apps", "StatefulSet": "apps"}
	for _, o := range objects.([]any) {
		object := o.(map[string]any)
		kind, apiVersion := object["kind"].(string), object["apiVersion"].(string)
		schema, err := set[apiVersion].Compile("schemas.json#/components/schemas/io.k8s.api." + names[kind] + ".v1." + kind)
		if err != nil {
			t.Fatal(err)
		}
		if err := schema.Validate(object); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}
