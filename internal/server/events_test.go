package server

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

// A process that fails closes its server at once, long before the next status is due.
func TestEventsEndWithTheLastStatus(t *testing.T) {
	b := newBackend()
	s, err := Start(Config{Backend: b, Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.Get(s.URL() + "/api/v1/events")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	in := bufio.NewReader(resp.Body)
	if line, err := in.ReadString('\n'); line != "event: status\n" {
		t.Fatalf("the stream begins with %q: %v", line, err)
	}

	b.status.Store(&Status{Failing: true, LastError: &ErrorStatus{Code: batch.CodeBadRecord, Remedy: "skip the record"}})
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	rest, err := io.ReadAll(in)
	if err != nil {
		t.Fatal(err)
	}
	events := strings.Split(strings.TrimSpace(string(rest)), "\n\n")
	status, end := events[len(events)-2], events[len(events)-1]
	if !strings.Contains(status, "skip the record") || !strings.HasPrefix(end, "event: failure\n") {
		t.Errorf("the stream ends with:\n%s", rest)
	}
}
