package httpapi

import (
	"net/http"
	"strings"
	"testing"
)

func TestAmbiguousJSONIsRejectedWithItsCause(t *testing.T) {
	url := serve(t, newFake(web1, web2))
	for _, c := range []struct{ request, body, want string }{
		{"PATCH /v1/tags", "{\"city\":\"Z\xfcrich\"}", "invalid UTF-8 at byte 10"},
		{"PUT /v1/tags", "{\"Z\xfcrich\":\"1\"}", "invalid UTF-8"},
		{"PATCH /v1/tags", `{"city":"\ud800"}`, "surrogate"},
		{"PATCH /v1/tags", `{"role":"web","role":"db"}`, `repeated key \"role\"`},
		{"PATCH /v1/tags", `{"role":["web"]}`, "unexpected array at byte 8"},
		{"PATCH /v1/tags", `{} {}`, "after top-level value"},
		{"PATCH /v1/tags", " \n", "the body is empty"},
		{"POST /v1/keys/install", `{"key":"a","KEY":"b"}`, `repeated key \"KEY\"`},
		{"POST /v1/keys/install", `{"kye":"a"}`, `unknown field \"kye\"`},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		response, text := request(t, method, url+path, c.body, asOperator, "Content-Type: application/json")
		if response.StatusCode != http.StatusBadRequest || !strings.Contains(text, c.want) {
			t.Errorf("%s with %q: got status %d and %s, want %s", c.request, c.body, response.StatusCode, text, c.want)
		}
	}
}

func TestNamesOfJSONFieldsIgnoreCase(t *testing.T) {
	url := serve(t, newFake(web1, web2))
	const body = `{"KEY":"MDEyMzQ1Njc4OWFiY2RlZg=="}`
	_, text := request(t, "POST", url+"/v1/keys/install", body, asOperator, "Content-Type: application/json")
	if strings.Contains(text, "invalid JSON") {
		t.Errorf("got %s", text)
	}
}
