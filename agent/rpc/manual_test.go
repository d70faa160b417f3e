package rpc

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// The tests of sim/real/conform run the example of the page.
func TestManualHasEachCommandFieldAndError(t *testing.T) {
	b, err := os.ReadFile("../../docs/reference/rpc.md")
	if err != nil {
		t.Fatal(err)
	}
	page := string(b)
	var wants []string
	for name := range commands {
		wants = append(wants, "`"+name+"`")
	}
	for _, message := range []any{
		replyHeader{}, handshakeRequest{}, authRequest{}, filterRequest{}, membersReply{}, Member{}, joinRequest{}, joinReply{},
		forceLeaveRequest{}, eventRequest{}, tagsRequest{}, Event{}, stopRequest{}, monitorRequest{}, logRecord{}, queryRequest{},
		answerRecord{}, respondRequest{}, keyRequest{}, switchRequest{}, KeyResult{}, coordinateReply{}, failureRecord{}, RecentEvent{},
		relayRequest{}, relayReply{}, coordinateRequest{}, rttsReply{}, removedReply{}, absenceRecord{},
	} {
		for field := range reflect.TypeOf(message).Fields() {
			if field.Tag.Get("codec") != "-" { // only the Go client has the others
				wants = append(wants, "`"+field.Name+"`")
			}
		}
	}
	source, err := os.ReadFile("errors.go")
	if err != nil {
		t.Fatal(err)
	}
	texts := regexp.MustCompile(`(?m)^\ttext\w+ += "(.*)"$`).FindAllStringSubmatch(string(source), -1)
	if len(texts) == 0 {
		t.Error("errors.go has no error texts: this test expects another format")
	}
	for _, m := range texts {
		wants = append(wants, "`"+strings.ReplaceAll(m[1], "%d", "<n>"))
	}
	for _, want := range wants {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %s", want)
		}
	}
}
