package httpsink

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// request is what the service was sent.
type request struct {
	method string
	header http.Header
	body   string
}

// service takes no key twice.
type service struct {
	*httptest.Server

	mu       sync.Mutex
	all      []request // repeats among them
	taken    []request
	answer   func(n int, w http.ResponseWriter) bool // of the n-th request, from 1; false: it is answered otherwise
	seenKeys map[string]string
}

func serve(t *testing.T) *service {
	s := &service{seenKeys: map[string]string{}}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		req := request{r.Method, r.Header.Clone(), string(b)}
		s.all = append(s.all, req)
		if s.answer != nil && !s.answer(len(s.all), w) {
			return
		}
		key := r.Header.Get(KeyHeader)
		if was, ok := s.seenKeys[key]; ok {
			if was != req.body {
				t.Errorf("the key %s came with %q, and then with %q", key, was, req.body)
			}
			return
		}
		s.seenKeys[key] = req.body
		s.taken = append(s.taken, req)
	}))
	t.Cleanup(s.Close)
	return s
}

// place is a service as the conformance suite wants it.
type place struct {
	*service
	cfg Config
}

func (p *place) Open() (sink.Sink, error) {
	k, err := New(p.cfg)
	if err != nil {
		return nil, err
	}
	return k, nil
}

func (p *place) Records(context.Context) ([]sink.Record, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []sink.Record
	for _, r := range p.taken {
		bodies := []string{r.body}
		if !p.cfg.PerRecord {
			bodies = strings.Split(strings.TrimSuffix(r.body, "\n"), "\n")
		}
		for _, b := range bodies {
			all = append(all, sink.Record{Value: []byte(b)})
		}
	}
	return all, nil
}

func TestConformance(t *testing.T) {
	for name, cfg := range map[string]Config{"per record": {PerRecord: true}, "per batch": {Body: Lines}} {
		t.Run(name, func(t *testing.T) {
			sinktest.Run(t, func(t *testing.T) sinktest.Target {
				s := serve(t)
				cfg := cfg
				cfg.Pipeline, cfg.Sink, cfg.URL = "p", "s", s.URL
				return &place{s, cfg}
			}, sinktest.ValuesOnly())
		})
	}
}

type order struct {
	ID     string
	Amount int
}

// batchOf encodes values as a batch of a pipeline.
func batchOf[T any](t *testing.T, target Target[T], txid batch.Txid, values ...T) *sink.Output {
	t.Helper()
	out := &sink.Output{Txid: txid, Epoch: 3, Chain: 0xab00 + uint64(txid), Count: int64(len(values)), Parts: []sink.Part{{Partition: batch.Partition{Source: "in", Topic: "t", Number: 2}}}}
	for i, v := range values {
		r := sink.Record{Offset: int64(10 + i)}
		if err := target.Encode(v, &r); err != nil {
			t.Fatal(err)
		}
		out.Parts[0].Records = append(out.Parts[0].Records, r)
	}
	return out
}

func send(t *testing.T, k sink.Sink, out *sink.Output) error {
	t.Helper()
	if _, err := k.Claim(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	if err := k.Prepare(t.Context(), out); err != nil {
		t.Fatal(err)
	}
	return k.Commit(t.Context())
}

func open[T any](t *testing.T, target Target[T], dir string) sink.Sink {
	t.Helper()
	k, err := target.Open("orders", "alerts", emitter.Env{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { k.Close(context.Background()) }) //nolint:errcheck // the service goes
	return k
}

func TestRequests(t *testing.T) {
	s := serve(t)
	dir := t.TempDir()
	for name, text := range map[string]string{"token": "secret\n", "key": "k1"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	target := JSON[order](s.URL+"/in?a=b").Method("PUT").Header("X-Team", "shop").HeaderFile("x-api-key", "key").TokenFile("token")
	orders := []order{{"a", 1}, {"b", 2}}
	k := open(t, target, dir)
	if err := send(t, k, batchOf(t, target, 7, orders...)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte("k2"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := send(t, k, batchOf(t, target, 8, orders[0])); err != nil {
		t.Fatal(err)
	}
	if err := send(t, open(t, target.Lines(), dir), batchOf(t, target, 9, orders...)); err != nil {
		t.Fatal(err)
	}
	single := JSON[order](s.URL).PerRecord()
	if err := send(t, open(t, single, dir), batchOf(t, single, 10, orders...)); err != nil {
		t.Fatal(err)
	}
	for i, want := range []struct{ method, key, txid, api, typ, body string }{
		{"PUT", "orders.alerts.7.000000000000ab07", "7", "k1", "application/json", `[{"id":"a","amount":1},{"id":"b","amount":2}]`},
		{"PUT", "orders.alerts.8.000000000000ab08", "8", "k2", "application/json", `[{"id":"a","amount":1}]`},
		{"PUT", "orders.alerts.9.000000000000ab09", "9", "k2", "application/x-ndjson", `{"id":"a","amount":1}` + "\n" + `{"id":"b","amount":2}` + "\n"},
		{"POST", "orders.alerts.10.000000000000ab0a.1", "10", "", "application/json", `{"id":"a","amount":1}`},
		{"POST", "orders.alerts.10.000000000000ab0a.2", "10", "", "application/json", `{"id":"b","amount":2}`},
	} {
		r := s.all[i]
		if r.method != want.method || r.body != want.body || r.header.Get(KeyHeader) != want.key || r.header.Get(TxidHeader) != want.txid ||
			r.header.Get("X-Api-Key") != want.api || r.header.Get("Content-Type") != want.typ {
			t.Errorf("request %d: %+v, want %+v", i+1, r, want)
		}
		if auth := r.header.Get("Authorization"); i < 3 && (auth != "Bearer secret" || r.header.Get("X-Team") != "shop") {
			t.Errorf("request %d: %+v", i+1, r.header)
		}
	}
}

// TestGoesOnBehindWhatWasTaken has the service fail in the middle of a batch.
func TestGoesOnBehindWhatWasTaken(t *testing.T) {
	s := serve(t)
	s.answer = func(n int, w http.ResponseWriter) bool {
		if n == 3 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return n != 3
	}
	target := JSON[int](s.URL).PerRecord()
	k, out := open(t, target, ""), batchOf(t, target, 1, 1, 2, 3, 4)
	err := send(t, k, out)
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Transient || e.Offset != 12 || e.Partition.Number != 2 {
		t.Fatalf("%v", err)
	}
	if err := send(t, k, out); err != nil {
		t.Fatal(err)
	}
	var bodies []string
	for _, r := range s.all {
		bodies = append(bodies, r.body)
	}
	if want := []string{"1", "2", "3", "3", "4"}; !slices.Equal(bodies, want) {
		t.Errorf("sent %v, want %v", bodies, want)
	}
}

func TestAnswers(t *testing.T) {
	for _, c := range []struct {
		status int
		kind   batch.Kind
		code   batch.Code
		text   string
	}{
		{500, batch.Transient, batch.CodeUnavailable, "500 Internal Server Error: no luck today"},
		{429, batch.Transient, batch.CodeUnavailable, "429 Too Many Requests"},
		{409, batch.Transient, batch.CodeUnavailable, "409"},
		{400, batch.Permanent, batch.CodeBadRecord, "400 Bad Request: no luck today"},
		{401, batch.Transient, batch.CodeUnauthorized, "401"},
		{404, batch.Permanent, batch.CodeConfiguration, "404"},
		{413, batch.Permanent, batch.CodeBatchTooLarge, "413"},
		{302, batch.Permanent, batch.CodeConfiguration, "302"},
	} {
		s := serve(t)
		s.answer = func(_ int, w http.ResponseWriter) bool {
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			io.WriteString(w, "no luck\n\ttoday\x00"+strings.Repeat("x", 1000)) //nolint:errcheck // the sink sees it
			return false
		}
		target := JSON[int](s.URL + "/secret-path?token=secret")
		err := send(t, open(t, target, ""), batchOf(t, target, 1, 1))
		e, ok := errors.AsType[*batch.Error](err)
		if !ok || e.Kind != c.kind || e.Code != c.code || !strings.Contains(err.Error(), c.text) || e.Remedy == "" {
			t.Errorf("%d: %v", c.status, err)
		}
		if err != nil && (strings.Contains(err.Error(), "secret") || len(err.Error()) > 1000) {
			t.Errorf("%d: the error shows too much: %v", c.status, err)
		}
		if len(s.all) != 1 {
			t.Errorf("%d: %d requests", c.status, len(s.all))
		}
	}
}

func TestNoAnswer(t *testing.T) {
	hangs := make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-hangs }))
	target := JSON[int](s.URL + "?token=secret").Timeout(50 * time.Millisecond)
	err := send(t, open(t, target, ""), batchOf(t, target, 1, 1))
	if batch.KindOf(err) != batch.Transient || batch.CodeOf(err) != batch.CodeTimeout || strings.Contains(err.Error(), "secret") {
		t.Errorf("no answer: %v", err)
	}
	close(hangs)
	s.Close()
	target = target.Timeout(time.Minute)
	err = send(t, open(t, target, ""), batchOf(t, target, 1, 1))
	if batch.KindOf(err) != batch.Transient || batch.CodeOf(err) != batch.CodeUnavailable || strings.Contains(err.Error(), "secret") {
		t.Errorf("nobody there: %v", err)
	}
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for v, want := range map[string]time.Duration{
		"": -1, "soon": -1, "0": 0, "7": 7 * time.Second, "86400": longestWait, "99999999999999999999": longestWait,
		now.Add(9 * time.Second).Format(http.TimeFormat): 9 * time.Second, now.Add(time.Hour).Format(http.TimeFormat): longestWait,
	} {
		at := retryAfter(v, now)
		if want < 0 && !at.IsZero() || want >= 0 && !at.Equal(now.Add(want)) {
			t.Errorf("%q: %s, want %s", v, at, want)
		}
	}
	// Whoever waits for it can be called off.
	s := &sender{notBefore: time.Now().Add(time.Hour)}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Send(ctx, &sink.Output{}); !errors.Is(err, context.Canceled) {
		t.Errorf("called off: %v", err)
	}
}

func TestSettings(t *testing.T) {
	for _, c := range []struct {
		cfg  Config
		says string
	}{
		{Config{URL: "shop/in"}, "url"},
		{Config{URL: "ftp://shop/in"}, "url"},
		{Config{URL: "http://me:secret@shop/in"}, "credentials"},
		{Config{URL: "http://shop", Method: "GET"}, "method"},
		{Config{URL: "http://shop", PerRecord: true, Body: Lines}, "body"},
		{Config{URL: "http://shop", Body: "xml"}, "body"},
		{Config{URL: "http://shop", Headers: map[string]string{"a b": "1"}}, "not a valid header name"},
		{Config{URL: "http://shop", Headers: map[string]string{"idempotency-key": "1"}}, "set by the sink"},
		{Config{URL: "http://shop", Headers: map[string]string{"x-a": "1"}, HeaderFiles: map[string]string{"X-A": "f"}}, "twice"},
		{Config{URL: "http://shop", Headers: map[string]string{"x-a": "1\r\nB: 2"}}, "lines"},
		{Config{URL: "http://shop", Timeout: -1}, "timeout"},
		{Config{URL: "http://shop", CAFile: "nowhere.pem"}, "ca_file"},
	} {
		_, err := New(c.cfg)
		if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: %v", c.cfg, err)
		}
	}
	if target := JSON[chan int]("http://shop"); target.Encode(nil, &sink.Record{}) == nil {
		t.Error("a channel was written")
	}
}

func TestCheck(t *testing.T) {
	s := serve(t)
	target := JSON[int](s.URL + "/in")
	check := func() doctor.Finding {
		t.Helper()
		all := target.Check(t.Context(), doctor.Env{Sink: "alerts"})
		if len(all) != 1 || all[0].Subject != "http sink alerts" {
			t.Fatalf("%+v", all)
		}
		return all[0]
	}
	if f := check(); f.Level != doctor.OK || !strings.Contains(f.Text, "at least once") {
		t.Errorf("%+v", f)
	}
	s.answer = func(_ int, w http.ResponseWriter) bool { w.WriteHeader(http.StatusForbidden); return false }
	if f := check(); f.Level != doctor.Warn || f.Code != batch.CodeUnauthorized {
		t.Errorf("%+v", f)
	}
	for _, r := range s.all {
		if r.method != "HEAD" || r.body != "" || r.header.Get(KeyHeader) != "" {
			t.Errorf("a check sent %+v", r)
		}
	}
	s.Close()
	if f := check(); f.Level != doctor.Error || f.Code != batch.CodeUnavailable {
		t.Errorf("%+v", f)
	}
}
