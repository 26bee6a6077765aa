package server

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// endless is a backend whose ledger, and whose states without a key, never end. The state silent yields no row.
type endless struct {
	*fakeBackend
	Browser
	entered chan struct{} // receives when the state silent is read
}

func (b endless) Query(ctx context.Context, name string, keys []string, w RowWriter) error {
	if len(keys) > 0 {
		return b.fakeBackend.Query(ctx, name, keys, w)
	}
	if name == "silent" {
		b.entered <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	}
	err := w.Begin(3, wordColumns)
	for err == nil {
		err = w.Row(b.rows[0])
	}
	return err
}

func (b endless) Scan(ctx context.Context, sel Selection, w RowWriter) error {
	return b.Query(ctx, sel.State, sel.Keys, w)
}

func (endless) Ledger(_ context.Context, _, _ batch.Txid, emit func(*txstate.Entry) error) (err error) {
	for err == nil {
		err = emit(ledgerEntry(1))
	}
	return err
}

var downloads = []string{"/api/v1/states/counts", "/api/v1/states/counts/download", "/api/v1/ledger"}

// serveEndless returns a server and a reader's client. adjust runs before the server listens.
func serveEndless(t *testing.T, a *Access, adjust func(*Server)) (*Server, *Client) {
	cfg := Config{Backend: endless{fakeBackend: newBackend(), entered: make(chan struct{}, 1)}, Listen: ListenOff, Access: a}
	s := start(t, cfg)
	adjust(s)
	cfg.Listen = "127.0.0.1:0"
	if err := s.bind(cfg); err != nil {
		t.Fatal(err)
	}
	c, err := Connect(s.URL(), readerToken, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return s, c.withoutTimeout()
}

// drain returns the error with which a download ends. between runs after the response has begun.
func drain(t *testing.T, c *Client, path string, between func()) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	resp, err := c.do(ctx, http.MethodGet, path, "")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	between()
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

func TestDownloadsNeedASlotAndLookupsDoNot(t *testing.T) {
	t.Parallel()
	s, c := serveEndless(t, nil, func(s *Server) { s.costs.download.slots = make(chan struct{}, 1) })
	first, err := c.do(t.Context(), http.MethodGet, downloads[0], "")
	if err != nil {
		t.Fatal(err)
	}
	first.Body.Close()
	select {
	case s.costs.download.slots <- struct{}{}:
	case <-time.After(time.Minute):
		t.Fatal("an abandoned download keeps its slot")
	}
	for _, path := range append([]string{"/api/v1/states/silent/download"}, downloads...) {
		if err := drain(t, c, path, func() {}); err == nil || !strings.Contains(err.Error(), "too many requests") {
			t.Errorf("%s without a slot: %v", path, err)
		}
	}
	if err := drain(t, c, "/api/v1/states/counts?key=the", func() {}); err != nil {
		t.Errorf("a lookup without a slot: %v", err)
	}
}

func TestDownloadsEndAtTheTimeLimit(t *testing.T) {
	t.Parallel()
	_, c := serveEndless(t, nil, func(s *Server) { s.costs.download.limit = 20 * time.Millisecond })
	for _, path := range downloads {
		if err := drain(t, c, path, func() {}); err == nil || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %v", path, err)
		}
	}
	if err := drain(t, c, "/api/v1/states/silent", func() {}); batch.CodeOf(err) != batch.CodeTimeout ||
		!strings.Contains(err.Error(), "took more than") {
		t.Errorf("before the first row: %v", err)
	}
}

func TestRemovingATokenEndsItsDownloads(t *testing.T) {
	t.Parallel()
	a := withTokens(t)
	s, c := serveEndless(t, a, func(*Server) {})
	for _, path := range downloads {
		err := drain(t, c, path, func() { writeFile(t, a.ReadTokenFile, wrongToken) })
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: %v", path, err)
		}
		writeFile(t, a.ReadTokenFile, readerToken)
	}
	result := make(chan error)
	go func() { result <- drain(t, c, "/api/v1/states/silent/download", func() {}) }()
	<-s.backend.(endless).entered
	writeFile(t, a.ReadTokenFile, wrongToken)
	if err := <-result; batch.CodeOf(err) != batch.CodeUnauthorized {
		t.Errorf("a request that writes nothing: %v", err)
	}
}

// slowRows is a backend that pauses before the rows of a state, and again after it has sent a part of them.
type slowRows struct{ *fakeBackend }

const rowsBetweenPauses = streamBuffer // each takes more than a byte

func (b slowRows) Query(_ context.Context, _ string, _ []string, w RowWriter) error {
	err := w.Begin(3, wordColumns)
	for i := 0; err == nil && i < 2*rowsBetweenPauses; i++ {
		if i%rowsBetweenPauses == 0 {
			time.Sleep(2 * writeTimeout)
		}
		err = w.Row(b.rows[0])
	}
	return err
}

type rowCounter int

func (*rowCounter) Begin(batch.Txid, []state.Column) error { return nil }

func (n *rowCounter) Row([]value.Value) error {
	*n++
	return nil
}

func TestAQueryWaitsForASlowStore(t *testing.T) {
	for _, overHTTP2 := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := start(t, Config{Backend: slowRows{newBackend()}, Listen: ListenOff})
			routes := http.NewServeMux()
			routes.HandleFunc("/api/v1/states/{name}", s.query)
			protocols := new(http.Protocols)
			protocols.SetHTTP1(!overHTTP2)
			protocols.SetUnencryptedHTTP2(overHTTP2)
			socket := context.WithValue(t.Context(), viaSocket{}, true)
			server := &http.Server{
				Handler: routes, Protocols: protocols, ReadTimeout: readTimeout, WriteTimeout: writeTimeout,
				BaseContext: func(net.Listener) context.Context { return socket },
			}
			defer server.Close()
			l := make(pipeListener)
			go server.Serve(l)
			c := &Client{path: "pipe", base: "http://localhost"}
			c.use(&http.Transport{DialContext: l.dial, Protocols: protocols})
			defer c.Close()

			var rows rowCounter
			if err := c.Query(t.Context(), "counts", nil, &rows); err != nil || rows != 2*rowsBetweenPauses {
				t.Errorf("over HTTP/2: %v; got %d rows and the error %v", overHTTP2, rows, err)
			}
		})
	}
}

func TestAQueryDoesNotWaitForAFrozenDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		frozen := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
		server := &http.Server{Handler: http.HandlerFunc(frozen)}
		defer server.Close()
		l := make(pipeListener)
		go server.Serve(l)
		c := &Client{path: "pipe", base: "http://localhost"}
		c.use(&http.Transport{DialContext: l.dial})
		defer c.Close()

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		err := c.Query(ctx, "counts", nil, new(rowCounter))
		if took := time.Since(began); err == nil || took > probeInterval+writeTimeout {
			t.Errorf("the query ends after %s with the error %v", took, err)
		}
	})
}
