package httpapi

import (
	"bytes"
	"embed"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

//go:embed page openapi.json
var files embed.FS

// pagePolicy lets the page load and request only what this agent serves. Text can never become a
// script.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// contentTypes are the types of the embedded files. Package http would take them from the host's
// mime.types or registry, and browsers reject a script or style sheet with a wrong type.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".json": "application/json",
}

// serveFile returns a handler for an embedded file. The first request reads it: every call of the
// command line would otherwise pay for that.
func serveFile(name string) func(*Server, http.ResponseWriter, *http.Request) error {
	load := sync.OnceValues(func() ([]byte, string) {
		content, err := files.ReadFile(name)
		if err != nil {
			panic(err) // a file that is not embedded
		}
		return content, etag(content)
	})
	return func(_ *Server, w http.ResponseWriter, r *http.Request) error {
		content, version := load()
		h := w.Header()
		h.Set("Content-Type", contentTypes[path.Ext(name)])
		h.Set("ETag", version)
		h.Set("Cache-Control", "no-cache")
		if strings.HasPrefix(name, "page/") {
			h.Set("Content-Security-Policy", pagePolicy)
			h.Set("Cross-Origin-Opener-Policy", "same-origin")
		}
		http.ServeContent(w, r, path.Base(name), time.Time{}, bytes.NewReader(content))
		return nil
	}
}
