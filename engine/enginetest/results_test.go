package enginetest_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

func expectPrinted(t *testing.T, want string, got ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		t.Errorf("got  %s\nwant %s", text, want)
	}
}

func TestResultsOfEarlierBatches(t *testing.T) {
	r := enginetest.Run(t, Auction(), bids...)
	expectPrinted(t, "map[ann:map[lamp:100 vase:70]]", enginetest.Maps[string, string, int64](r.At(1), "bidders.offers"))
	expectPrinted(t, "[{1 {lamp ann 100}}]", enginetest.Rankings[string, Bid](r.At(1), "best")["lamp"])
	expectPrinted(t, "[{lamp ann 100} {vase ann 70}]", enginetest.Sent[Bid](r.At(1), "archive"))

	expectPrinted(t, "map[]", enginetest.Maps[string, string, int64](r.At(0), "bidders.offers"))
	expectPrinted(t, "map[]", enginetest.Rankings[string, Bid](r.At(0), "best"))
	expectPrinted(t, "[]", enginetest.Sent[Bid](r.At(0), "archive"))
	best, txid, err := engine.ReadRanking[Bid](t.Context(), r.At(0).Handle(), "best")
	expectPrinted(t, "[] 0 <nil>", best, txid, err)
}

// The rows of one key are computed in several pieces.
func TestLargeRankingOfAllRows(t *testing.T) {
	const n = 600
	p := engine.New("lines")
	lines := engine.Inserts(engine.From(p, "lines", file.Paths("/nowhere/*"), codec.String()))
	engine.TopN(engine.AllRows(lines), "first", n, engine.Ascending(func(s string) string { return s }))
	var in []string
	for i := range 2 * n {
		in = append(in, fmt.Sprintf("%04d", 2*n-i))
	}
	r := enginetest.Run(t, p, enginetest.Input{"lines": in})
	read, _, err := engine.ReadRanking[string](t.Context(), r.Handle(), "first")
	if err != nil {
		t.Fatal(err)
	}
	for _, ranking := range [][]engine.Ranked[string]{read, enginetest.Rankings[bool, string](r, "first")[true]} {
		if len(ranking) != n {
			t.Fatalf("%d rows, want %d", len(ranking), n)
		}
		for i, row := range ranking {
			expectPrinted(t, fmt.Sprintf("{%d %04d}", i+1, i+1), row)
		}
	}
}

func TestMistakesOfReaders(t *testing.T) {
	for want, read := range map[string]func(*enginetest.Result){
		"not engine.Ranked[string]":      func(r *enginetest.Result) { enginetest.Rankings[string, string](r, "best") },
		"do not have the type int64":     func(r *enginetest.Result) { enginetest.Rankings[int64, Bid](r, "best") },
		"bidders.ofers":                  func(r *enginetest.Result) { enginetest.Maps[string, string, int64](r, "bidders.ofers") },
		"a map with the name TABLE.MAP":  func(r *enginetest.Result) { enginetest.Maps[string, string, int64](r, "bidders") },
		"enginetest_test.Bid, not int64": func(r *enginetest.Result) { enginetest.Sent[int64](r, "archive") },
		`no sink "archiv"`:               func(r *enginetest.Result) { enginetest.Sent[Bid](r.At(0), "archiv") },
	} {
		got := observe(t, func(tb testing.TB) { read(enginetest.Run(tb, Auction(), bids...)) })
		expectText(t, "failure", got.failure, want)
	}
}

func TestSentFollowsTheOutput(t *testing.T) {
	p := engine.New("views", engine.OnBadRecord(engine.Skip))
	in := engine.Map(viewsOf(p, "views"), func(v view) view {
		if v.Page == "panic" { // the task runs again
			panic("a bad page")
		}
		return v
	})
	engine.To(in, "all", byPage{})
	last := engine.FromTable(engine.Latest(in, "last", pageOf, "key"))
	engine.UpsertTo(last.Filter(func(v view) bool { return v.At.Minute() == 0 }), "fresh", upsertedByPage{})
	r := enginetest.Run(t, p,
		enginetest.Input{
			"views":   {viewAt("a", at(0, 3)), viewAt("panic", at(0, 3)), viewAt("a", at(0, 4))},
			"views/1": {viewAt("a", at(0, 1)), viewAt("a", at(0, 5))},
		},
		enginetest.Input{"views": {viewAt("a", at(1, 0))}},
	)
	records := r.Output("all", 1)
	values := enginetest.SentIn[view](r, "all", 1)
	if len(values) != 4 || len(records) != 4 {
		t.Fatalf("%d values for %d records, want 4", len(values), len(records))
	}
	for i, v := range values {
		if v.At.UnixMilli() != records[i].Timestamp {
			t.Errorf("value %d is %v, but its record has the timestamp %d", i, v, records[i].Timestamp)
		}
	}
	var changes []string
	for _, c := range enginetest.Sent[engine.Change[view]](r, "fresh") {
		changes = append(changes, fmt.Sprint(c.Op, " ", c.Row.Page))
	}
	expectPrinted(t, "[upsert a delete a]", changes)
}

func TestHandle(t *testing.T) {
	ctx := t.Context()
	p := engine.New("pages", engine.WithSavepoints(engine.Savepoints{To: t.TempDir()}))
	engine.Aggregate(engine.GroupBy(viewsOf(p, "views"), pageOf, "page"), "counts", agg.Count[view]("n"))
	in := enginetest.Input{"views": {viewAt("a", at(0, 1))}}
	h := enginetest.Run(t, p, in, in).Handle()

	expectPrinted(t, "<nil> <nil>", h.WaitCaughtUp(ctx), h.WaitFor(ctx, 2))
	expectPrinted(t, "2 []", h.Status().Txid, h.Status().Reasons)
	counts, err := engine.NewReader[string, int64](h, "counts")
	if err != nil {
		t.Fatal(err)
	}
	n, found, err := counts.Get(ctx, "a")
	expectPrinted(t, "2 true <nil>", n, found, err)
	for delta, err := range counts.Subscribe(ctx) {
		expectPrinted(t, "true 1 <nil>", delta.Reset, len(delta.Rows), err)
		break
	}
	rows, txid, err := engine.ReadView[struct{ N int64 }](ctx, h, "counts")
	expectPrinted(t, "[{2}] 2 <nil>", rows, txid, err)

	console, err := admin.NewHandler(h, admin.HandlerOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer console.Close()
	for path, want := range map[string]string{"/readyz": "", "/api/v1/status": `"pages"`, "/api/v1/states/counts": "page"} {
		request := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1"+path, nil)
		request.RemoteAddr = "127.0.0.1:1234"
		response := httptest.NewRecorder()
		console.ServeHTTP(response, request)
		if response.Code != http.StatusOK || !strings.Contains(response.Body.String(), want) {
			t.Errorf("%s: %d %s", path, response.Code, response.Body)
		}
	}
}

// A real run and the kit give the same answers through their handles.
func TestMapsAndRankingsThroughAHandle(t *testing.T) {
	ctx := t.Context()
	dir := t.TempDir()
	path := filepath.Join(dir, "bids.jsonl")
	lines := strings.Join(bids[0]["bids"], "\n") + "\n" + strings.Join(bids[1]["bids"], "\n") + "\n"
	if err := os.WriteFile(path, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	p := engine.New("auction")
	keepResults(engine.From(p, "bids", file.Paths(path), codec.JSON[Bid]()))
	running, err := engine.Start(ctx, p, engine.Options{DataDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		running.Drain()
		expectPrinted(t, "<nil>", running.Wait())
	}()
	if err := running.WaitCaughtUp(ctx); err != nil {
		t.Fatal(err)
	}
	for _, h := range []*engine.Handle{running, enginetest.Run(t, Auction(), bids...).Handle()} {
		best, txid, err := engine.ReadRanking[Bid](ctx, h, "best")
		expectPrinted(t, "[{1 {lamp ann 150}} {2 {lamp bob 120}} {1 {vase ann 70}}] true <nil>", best, txid > 0, err)
		entries, txid, err := engine.ReadMap[string, int64](ctx, h, "bidders.offers", "ann")
		expectPrinted(t, "map[lamp:150 vase:70] true <nil>", entries, txid > 0, err)
		entries, _, err = engine.ReadMap[string, int64](ctx, h, "bidders.offers", "an")
		expectPrinted(t, "map[] <nil>", entries, err)

		_, _, err = engine.ReadMap[string, int64](ctx, h, "bidders.offers")
		expectText(t, "error", fmt.Sprint(err), "pass a value for each column of the key")
		_, _, err = engine.ReadMap[string, int64](ctx, h, "bidders.offers", 7)
		expectText(t, "error", fmt.Sprint(err), "expected string, got int")
		_, _, err = engine.ReadRanking[string](ctx, h, "best")
		expectPrinted(t, string(batch.CodeConfiguration), batch.CodeOf(err))
	}
}
