//go:build crash

package delivery_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink/httpsink"
)

// receiver is a service that takes no idempotency key twice.
type receiver struct {
	*httptest.Server
	mu      sync.Mutex
	bodies  map[string]string // by key
	taken   []string          // key and body, in the order in which they came first
	repeats int
}

func receive(t *testing.T) *receiver {
	s := &receiver{bodies: map[string]string{}}
	s.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			return // its sender was killed: it has been sent in part
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		key, body := r.Header.Get(httpsink.KeyHeader), string(b)
		was, ok := s.bodies[key]
		switch {
		case ok && was != body:
			t.Errorf("the key %s came with %.200q, then with %.200q", key, was, body)
		case ok:
			s.repeats++
		default:
			s.bodies[key] = body
			s.taken = append(s.taken, key+" "+body)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

// TestKillWithRequests sends the lines of a file to a service, by requests for each batch and for each record, in a process that is killed by
// SIGKILL again and again. What the service has taken must be what an undisturbed run sends it, in the same order.
func TestKillWithRequests(t *testing.T) {
	t.Parallel()
	records, kills := 30_000, 12
	if testenv.Full() {
		records, kills = 400_000, 200
	}
	dir := t.TempDir()
	var in bytes.Buffer
	for i := range records {
		fmt.Fprintf(&in, "{\"n\":%d}\n", i)
	}
	pipeline := func(dir string) (file string, each, all *receiver) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		file = filepath.Join(dir, "post.yaml")
		each, all = receive(t), receive(t)
		write(t, filepath.Join(dir, "in.jsonl"), in.String())
		write(t, file, fmt.Sprintf(`pipeline: post
batch:
  max_records: 100
sources:
  in:
    file: {paths: [in.jsonl]}
    decode: json
    types: {n: int}
streams:
  some: {from: in, steps: [{filter: n %% 10 == 1}]}
sinks:
  each: {from: some, http: {url: "%s", per: record}}
  all: {from: in, http: {url: "%s"}}
`, each.URL, all.URL))
		return file, each, all
	}
	file, each, all := pipeline(filepath.Join(dir, "killed"))
	data := filepath.Join(dir, "data")
	running := runKilled(t, file, data, filepath.Join(data, "post"), kills, records/100, 20261224)
	replayed := verified(t, file, data)

	file, calmEach, calmAll := pipeline(filepath.Join(dir, "calm"))
	toTheEnd(t, file, filepath.Join(dir, "calm-data"))
	for _, c := range []struct {
		name      string
		got, want *receiver
		requests  int
	}{{"per record", each, calmEach, records / 10}, {"per batch", all, calmAll, 0}} {
		if !slices.Equal(c.got.taken, c.want.taken) {
			t.Errorf("%s: the service has taken %d requests, an undisturbed run sends %d, or others", c.name, len(c.got.taken), len(c.want.taken))
		}
		if c.want.repeats != 0 || len(c.want.taken) == 0 || c.requests > 0 && len(c.want.taken) != c.requests {
			t.Errorf("%s: undisturbed: %d requests, %d of them repeated", c.name, len(c.want.taken), c.want.repeats)
		}
	}
	t.Logf("%d records, %d kills, %d of them after a commit, %d and %d requests repeated: %s", records, kills, running, each.repeats, all.repeats, replayed)
}
