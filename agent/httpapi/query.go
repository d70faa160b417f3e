package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"serf/agent"
	"serf/agent/rpc"
)

const (
	responsesMax      = 4096    // responses to one query that are returned together
	responsesBytesMax = 4 << 20 // total length of their payloads
	// collectedBytesMax limits the encoded replies that all queries together hold for their
	// clients.
	collectedBytesMax = 12 << 20
)

const textQuerySent = "the query was sent, but the client closed its side of the connection " +
	"before all responses arrived"

type queryResponse struct {
	Event string `json:"event,omitempty"` // only in a stream
	From  string `json:"from"`
	payloadJSON
}

// query sends a query. It responds when all members have responded or the timeout has expired, or
// streams the responses as they arrive if the client accepts server-sent events.
func (s *Server) query(w http.ResponseWriter, r *http.Request) error {
	params, err := s.queryParams(r)
	if err != nil {
		return err
	}
	release, err := s.queries.acquire()
	if err != nil {
		return err
	}
	defer release()
	start := time.Now()
	q, err := s.cfg.Backend.Query(r.Context(), params)
	if err != nil {
		return withLimit(err, "query_size_limit")
	}
	defer q.Close()
	s.log(r, "query %q sent", params.Name)
	r, stop := whileConnected(r)
	defer stop()
	if strings.Contains(r.Header.Get("Accept"), "text/event-stream") {
		streamQuery(newEventWriter(w), r, q, start)
		return nil
	}
	err = s.collectQuery(w, r, q, start)
	if endedByClient(admittedOf(r).input, err) {
		return halfClosed(textQuerySent)
	}
	return err
}

// collectQuery sends all replies of a query together.
func (s *Server) collectQuery(w http.ResponseWriter, r *http.Request, q rpc.Answers, start time.Time) error {
	var acks []byte // each followed by a comma
	var responses [][]byte
	payloadBytes, held, truncated := 0, 0, false
	defer func() { s.responseBytes.Add(-int64(held)) }()
	for {
		reply, err := q.Next(r.Context())
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return agentError(err)
		}
		isAck := reply.Kind == agent.ReplyAck
		text := encode(validUTF8(reply.From))
		if !isAck {
			text = encode(queryResponse{From: validUTF8(reply.From), payloadJSON: payloadOf(reply.Payload)})
			payloadBytes += len(reply.Payload)
		}
		held += len(text)
		collectedBytes := s.responseBytes.Add(int64(len(text)))
		isResponseBeyondLimit := !isAck && (len(responses) == responsesMax || payloadBytes > responsesBytesMax)
		truncated = collectedBytes > collectedBytesMax || isResponseBeyondLimit
		if truncated {
			break
		}
		if isAck {
			acks = append(append(acks, text...), ',')
		} else {
			responses = append(responses, text)
		}
	}
	tail := `,"seconds":` + string(encode(time.Since(start).Seconds()))
	if truncated || q.Dropped() > 0 {
		tail += `,"truncated":true`
	}
	head := `{"acks":[` + strings.TrimSuffix(string(acks), ",") + `],"responses":`
	return s.sendTexts(w, r, head, tail+"}", responses)
}

func streamQuery(out *eventWriter, r *http.Request, q rpc.Answers, start time.Time) {
	acks, responses := 0, 0
	out.flush()
	for out.err == nil {
		ctx, cancel := context.WithTimeout(r.Context(), keepAlive)
		reply, err := q.Next(ctx)
		cancel()
		switch {
		case admittedOf(r).input.Err() != nil:
			out.message("", encode(map[string]string{"event": "error", "message": textQuerySent}))
			return
		case r.Context().Err() != nil:
			return
		case errors.Is(err, context.DeadlineExceeded):
			out.raw(": \n\n")
		case errors.Is(err, io.EOF):
			done := map[string]any{"event": "done", "acks": acks, "responses": responses, "seconds": time.Since(start).Seconds()}
			if q.Dropped() > 0 {
				done["truncated"] = true
			}
			out.message("", encode(done))
			return
		case err != nil:
			out.message("", encode(map[string]string{"event": "error", "message": err.Error()}))
			return
		case reply.Kind == agent.ReplyAck:
			acks++
			out.message("", encode(map[string]string{"event": "ack", "from": validUTF8(reply.From)}))
		default:
			responses++
			out.message("", encode(queryResponse{"response", validUTF8(reply.From), payloadOf(reply.Payload)}))
		}
		out.flush()
	}
}

func (s *Server) queryParams(r *http.Request) (p agent.QueryParams, err error) {
	query := r.URL.Query()
	p.Name, p.Nodes = r.PathValue("name"), query["node"]
	if p.Tags, err = parseTags(query["tag"]); err != nil {
		return p, err
	}
	if p.Tags, err = new(anchorer).anchorTags(p.Tags); err != nil {
		return p, err
	}
	if p.Ack, err = isTrue(r, "ack"); err != nil {
		return p, err
	}
	if text := query.Get("timeout"); text != "" {
		if p.Timeout, err = time.ParseDuration(text); err != nil || p.Timeout <= 0 || p.Timeout > waitMax {
			return p, badRequest("invalid timeout %q: want a duration such as 500ms or 10s, up to 5m", text)
		}
	}
	if text := query.Get("relay"); text != "" {
		n, err := strconv.ParseUint(text, 10, 8)
		if err != nil {
			return p, badRequest("invalid relay %q: want 0 to 255", text)
		}
		p.RelayFactor = uint8(n)
	}
	p.Payload = admittedOf(r).body
	return p, nil
}
