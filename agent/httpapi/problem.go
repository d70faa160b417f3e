package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// problem is an error response, as RFC 9457 describes it.
type problem struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	Code   string `json:"code"` // stable, for programs
	Detail string `json:"detail"`
	Hint   string `json:"hint,omitempty"`
	// Failures are the reasons for each address of a join.
	Failures []string `json:"failures,omitempty"`
	*keyReport

	retryAfter time.Duration
}

func (p *problem) Error() string { return p.Detail }

// retryIn tells the client when to try again, and returns p.
func (p *problem) retryIn(d time.Duration) *problem {
	p.retryAfter = d
	return p
}

func fail(status int, code, format string, args ...any) *problem {
	return &problem{Title: http.StatusText(status), Status: status, Code: code, Detail: fmt.Sprintf(format, args...)}
}

func badRequest(format string, args ...any) *problem {
	return fail(http.StatusBadRequest, "bad_request", format, args...)
}

// notReady is the response instead of a doubtful result.
func notReady(reason error) *problem {
	return fail(http.StatusServiceUnavailable, "not_ready", "%v", reason).retryIn(time.Second)
}

// halfClosed is the response to a client that has closed its side of the connection too early. It
// has no Retry-After: the same request would fail again, and a query would run twice.
func halfClosed(detail string) *problem {
	p := fail(http.StatusServiceUnavailable, "busy", "%s", detail)
	p.Hint = "keep the connection open until the response arrives"
	return p
}

// writeError sends err as a response. An error that is not a problem comes from the agent.
func writeError(w http.ResponseWriter, err error) {
	var p *problem
	if !errors.As(err, &p) {
		p = fail(http.StatusServiceUnavailable, "busy", "%v", err).retryIn(time.Second)
	}
	h := w.Header()
	h.Del("ETag")
	h.Set("Content-Type", "application/problem+json")
	if p.retryAfter > 0 {
		h.Set("Retry-After", fmt.Sprint(int(p.retryAfter.Seconds())))
	}
	if p.Status == http.StatusUnauthorized {
		h.Set("WWW-Authenticate", `Bearer realm="serf"`)
	}
	w.WriteHeader(p.Status)
	_, _ = w.Write(append(encode(p), '\n'))
}

// writeJSON sends v. It always returns nil: a client that is gone needs no error.
func writeJSON(w http.ResponseWriter, v any) error {
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(append(encode(v), '\n'))
	return nil
}

// encode returns v as JSON on one line. HTML characters are not escaped, so that names look the
// same everywhere.
func encode(v any) []byte {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return []byte("null") // no type of this package fails
	}
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}
