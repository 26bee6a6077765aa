package backend

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/window"
)

// sale is the record at an offset. The tests compute their expectations from saleAt alone.
type sale struct {
	User   string `json:"user"`
	Amount int64  `json:"amount"`
	Second int64  `json:"second"`
}

var users = []string{"<b>ann</b>", "=bob", "bo", "bo\x00x", "cy", "rare"}

func saleAt(partition int32, offset int64) (s sale, bad bool) {
	s = sale{User: users[(offset+int64(partition))%5], Amount: offset*3 + int64(partition) + 1, Second: offset * 4}
	if offset%23 == 7 {
		s.User = "rare"
	}
	return s, offset%17 == 16
}

func saleJSON(partition int32, offset int64) []byte {
	s, bad := saleAt(partition, offset)
	if bad {
		return []byte("not a sale")
	}
	text, _ := json.Marshal(s)
	return text
}

// world is a running pipeline with its API. It has the states totals (by user) and minutes (by minute and user).
type world struct {
	*testing.T
	p    *engine.Pipeline
	h    *engine.Handle
	url  string
	reg  *prometheus.Registry
	bias atomic.Int64 // added to each amount: a function that is not deterministic
}

// newWorld starts a pipeline over count records, or endless ones for 0. Closed windows are kept for retention.
func newWorld(t *testing.T, count int64, retention time.Duration, options ...engine.PipelineOption) *world {
	return newWorldWith(t, func(*engine.Pipeline) {}, count, retention, options...)
}

// newWorldWith is like newWorld for a pipeline that extend adds to.
func newWorldWith(t *testing.T, extend func(*engine.Pipeline), count int64, retention time.Duration,
	options ...engine.PipelineOption,
) *world {
	w := startWorld(t, extend, count, retention, options...)
	if count > 0 {
		w.await("the input is processed", func() bool { return run.Of(w.h).Profile().Records == count })
		w.pause()
	}
	return w
}

// startWorld is like newWorldWith, but does not wait for the records.
func startWorld(t *testing.T, extend func(*engine.Pipeline), count int64, retention time.Duration,
	options ...engine.PipelineOption,
) *world {
	w := &world{T: t, reg: prometheus.NewPedanticRegistry()}
	p := engine.New("sales", append([]engine.PipelineOption{
		engine.OnBadRecord(engine.Skip), engine.WithBatching(engine.Batching{MaxRecords: 10, Interval: 5 * time.Millisecond}),
	}, options...)...)
	source := gen.New(gen.Config{Partitions: 2, Count: count, Make: func(_ *batch.Rand, p int32, offset int64, r *batch.Record) {
		r.Value = saleJSON(p, offset)
	}})
	sales := engine.From(p, "in", source, codec.JSON[sale]())
	user := func(s sale) string { return s.User }
	sum := agg.SumOf("amount", func(s sale) int64 { return s.Amount + w.bias.Load() })
	engine.Aggregate(engine.GroupBy(sales, user, "user"), "totals", sum)
	timed := sales.EventTime(func(s sale) time.Time { return time.Unix(s.Second, 0) }, 0)
	engine.Aggregate(engine.GroupByWindow(timed, window.Tumbling(time.Minute), user, "user", engine.Retention(retention)), "minutes", sum)

	extend(p)
	w.start(p)
	return w
}

// start runs a pipeline and serves its API, until the test ends.
func (w *world) start(p *engine.Pipeline) {
	t := w.T
	w.p = p
	var err error
	w.h, err = engine.Start(context.Background(), p, engine.Options{DataDir: t.TempDir(), Registerer: w.reg})
	w.check(err)
	operator := func(*http.Request) server.Role { return server.RoleOperator }
	handler, closeHandler, err := NewHandler(w.h, server.Config{Access: &server.Access{Authorize: operator}})
	w.check(err)
	listener := httptest.NewServer(http.StripPrefix("/sales", handler))
	w.url = listener.URL + "/sales/api/v1/"
	t.Cleanup(func() {
		closeHandler()
		listener.Close()
		w.h.Drain()
		w.check(w.h.Wait())
	})
}

func (w *world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) await(what string, done func() bool) {
	w.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			w.Fatalf("still waiting until %s: %+v", what, w.h.Status())
		}
	}
}

// pause returns the txid at which the pipeline has paused.
func (w *world) pause() batch.Txid {
	w.call("POST pause")
	w.await("the pause is complete", func() bool { return len(w.h.Status().InFlight) == 0 })
	return w.h.Status().Txid
}

// send sends a request such as "GET status".
func (w *world) send(request string) *http.Response {
	w.Helper()
	method, path, _ := strings.Cut(request, " ")
	ctx, cancel := context.WithTimeout(w.Context(), 2*time.Minute)
	w.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, method, w.url+path, http.NoBody)
	w.check(err)
	resp, err := http.DefaultClient.Do(r)
	w.check(err)
	return resp
}

// call returns the status and the body of a response, which it checks against the OpenAPI document.
func (w *world) call(request string) (int, []byte) {
	w.Helper()
	resp := w.send(request)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	w.check(err)
	w.check(contract().checkResponse(resp, body))
	return resp.StatusCode, body
}

func get[T any](w *world, format string, args ...any) (v T) {
	w.Helper()
	request := "GET " + fmt.Sprintf(format, args...)
	status, body := w.call(request)
	if status != http.StatusOK {
		w.Fatalf("%s: %d %s", request, status, body)
	}
	w.check(json.Unmarshal(body, &v))
	return v
}

// events iterates over the names and the data of a stream's events, which it checks against the OpenAPI document.
func (w *world) events(path string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		resp := w.send("GET " + path)
		defer resp.Body.Close()
		lines, name := bufio.NewScanner(resp.Body), ""
		lines.Buffer(nil, 16<<20)
		for lines.Scan() {
			if rest, ok := strings.CutPrefix(lines.Text(), "event: "); ok {
				name = rest
			} else if data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: ")); ok {
				w.check(contract().checkEvent(resp.Request, name, data))
				if !yield(name, data) {
					return
				}
			}
		}
		w.check(lines.Err())
	}
}

// sales iterates over the good records of ledger entries.
func sales(entries ...server.LedgerEntry) iter.Seq[sale] {
	return func(yield func(sale) bool) {
		for _, e := range entries {
			for _, r := range e.Ranges {
				for offset := r.Start; offset < r.End; offset++ {
					if s, bad := saleAt(r.Partition, offset); !bad && !yield(s) {
						return
					}
				}
			}
		}
	}
}

func (w *world) equal(what string, got, want any) {
	w.Helper()
	if g, x := fmt.Sprint(got), fmt.Sprint(want); g != x {
		w.Errorf("%s:\n got %s\nwant %s", what, g, x)
	}
}
