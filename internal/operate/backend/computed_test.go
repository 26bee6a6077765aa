package backend

import (
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/tridentd/tridentd/adhoc"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/state"
)

type bid struct {
	ID   int64  `json:"id"`
	Item string `json:"item"`
}

type rivals struct{ First, Second int64 }

const bids = 12 // bid n is for the item i<n%3>

// withOperators adds a table of bids, and each operator whose results are computed on read.
func withOperators(p *engine.Pipeline) {
	source := gen.New(gen.Config{Partitions: 1, Count: bids, Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = fmt.Appendf(nil, `{"id":%d,"item":"i%d"}`, n, n%3)
	}})
	id, item := func(b bid) int64 { return b.ID }, func(b bid) string { return b.Item }
	rows := engine.FromTable(engine.Latest(engine.From(p, "bids_in", source, codec.JSON[bid]()), "bids", id))
	byItem := engine.GroupRows(rows, item, "item")
	best := engine.TopN(byItem, "best", 2, engine.Descending(id))
	engine.JoinRows(rows, best, "pairs", item, func(r engine.Ranked[bid]) string { return r.Row.Item },
		func(a bid, b engine.Ranked[bid]) rivals { return rivals{a.ID, b.Row.ID} })
	engine.JoinRows(rows, rows, "opaque", id, id, func(a, _ bid) func() bid { return func() bid { return a } })
	engine.OverRows[int64](byItem, "running", engine.Ascending(id), engine.Frame{}, engine.Sum("sum", id))
	sums := engine.FromState[int64](engine.AggregateRows(byItem, "sums", engine.Sum("sum", id)))
	engine.TopN(engine.AllRows(sums), "first", 1, engine.Descending(func(r engine.Result[string, int64]) int64 { return r.Value }))
}

func newComputedWorld(t *testing.T) *world {
	const sales = 20
	w := startWorld(t, withOperators, sales, time.Hour)
	w.await("the input is processed", func() bool { return run.Of(w.h).Profile().Records == sales+bids })
	w.pause()
	return w
}

func (w *world) answers(request string, wantStatus int, want string) {
	w.Helper()
	status, body := w.call(request)
	if got := strings.ReplaceAll(string(body), "\n", ""); status != wantStatus || !strings.Contains(got, want) {
		w.Errorf("%s: %d %s, want %d with %s", request, status, got, wantStatus, want)
	}
}

func TestOperatorsOfGoAreReadByName(t *testing.T) {
	t.Parallel()
	w := newComputedWorld(t)
	var names []string
	for _, s := range get[[]state.Schema](w, "streams") {
		names = append(names, s.Name)
	}
	if want := []string{"best", "first", "pairs", "running"}; !slices.Equal(names, want) {
		t.Errorf("the streams are %q, want %q", names, want)
	}
	w.answers("GET states/best?key=i1", 200, `[{"by_item":"i1","rank":1,"id":10,"item":"i1"},{"by_item":"i1","rank":2,"id":7,"item":"i1"}]`)
	w.answers("GET states/first", 200, `[{"rank":1,"key":"i2","value":26,"window_start":null,"window_end":null}]`)
	w.answers("GET states/running/download?key=i0", 200, "by_item,id,item,valuei0,0,i0,0i0,3,i0,3i0,6,i0,9i0,9,i0,18")
	w.answers("GET states/pairs/rows?cursor=ff", 400, "not the id of a row")

	w.answers("GET states/pairs/rows?until=01", 400, "until does not apply")
	w.answers("GET states/opaque", 400, "engine.ReadRows")

	var want, paged []rivals
	for a := range int64(bids) {
		want = append(want, rivals{a, 6 + a%3}, rivals{a, 9 + a%3})
	}
	for cursor := server.RowID(nil); ; {
		page := get[server.Page](w, "states/pairs/rows?limit=5&cursor=%x", []byte(cursor))
		for _, row := range page.Rows {
			var r rivals
			w.check(json.Unmarshal(row.Cells[1], &r.First))
			w.check(json.Unmarshal(row.Cells[2], &r.Second))
			paged = append(paged, r)
		}
		cursor = page.Next
		if cursor == nil {
			break
		}
	}
	snap, err := w.h.Snapshot()
	w.check(err)
	defer snap.Close()
	for how, got := range map[string][]rivals{"in pages": paged, "in Go": collect(w, engine.ReadRows[rivals](t.Context(), w.p, snap, "pairs"))} {
		slices.SortFunc(got, func(a, b rivals) int { return int((a.First-b.First)*bids + a.Second - b.Second) })
		if !slices.Equal(got, want) {
			t.Errorf("the join has, %s, %v; want %v", how, got, want)
		}
	}
	best := collect(w, engine.ReadRows[engine.Ranked[bid]](t.Context(), w.p, snap, "best", "i2"))
	if want := []engine.Ranked[bid]{{Rank: 1, Row: bid{11, "i2"}}, {Rank: 2, Row: bid{8, "i2"}}}; !slices.Equal(best, want) {
		t.Errorf("the best of i2 are %v, want %v", best, want)
	}
	if all := collect(w, engine.ReadRows[func() bid](t.Context(), w.p, snap, "opaque", 4)); len(all) != 1 || all[0]() != (bid{4, "i1"}) {
		t.Errorf("a join whose rows have no columns has %d rows for a key", len(all))
	}
	for name, want := range map[string]string{"best": "its rows have the type engine.Ranked", "bids": "NewReader", "bset": "did you mean best?"} {
		var failed error
		for _, failed = range engine.ReadRows[bid](t.Context(), w.p, snap, name) {
			break
		}
		if failed == nil || !strings.Contains(failed.Error(), want) {
			t.Errorf("reading bids from %s: %v", name, failed)
		}
	}
}

func collect[T any](w *world, rows iter.Seq2[T, error]) (all []T) {
	w.Helper()
	for row, err := range rows {
		w.check(err)
		all = append(all, row)
	}
	return all
}

func TestAdHocQueries(t *testing.T) {
	t.Parallel()
	w := newComputedWorld(t)
	q, txid := url.QueryEscape("SELECT item, sum, id FROM sums JOIN best USING (item) WHERE rank = 1 ORDER BY sum DESC"), w.h.Status().Txid
	w.answers("GET sql?q="+q, 200, `[{"item":"i2","sum":26,"id":11},{"item":"i1","sum":22,"id":10},{"item":"i0","sum":18,"id":9}]`)
	w.answers("GET sql?format=csv&q="+q, 200, "item,sum,idi2,26,11i1,22,10i0,18,9")
	w.answers("GET sql/rows?limit=2&q="+q, 200, `"rows":[["i2",26,11],["i1",22,10]],"more":true`)
	w.answers("GET sql/rows?limit=3&q="+q, 200, `"more":false`)
	w.answers(fmt.Sprintf("GET sql?_at_least=%d&_timeout=10ms&q=%s", txid+1, q), 504, "has not committed within 10ms")
	w.answers("GET sql?q=TRUNCATE+bids", 400, "cannot change anything")
	w.answers("GET batches/find?partition=abc&offset=0", 400, "or its name such as")
	for params, isAttachment := range map[string]bool{"format=json": false, "format=csv": true, "format=json&state=sums": true} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, w.url+"sql?q="+q+"&"+params, http.NoBody)
		w.check(err)
		resp, err := http.DefaultClient.Do(r)
		w.check(err)
		w.check(resp.Body.Close())
		w.equal(params+" is an attachment", resp.Header.Get("Content-Disposition") != "", isAttachment)
	}

	post := func(text string) *http.Response {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, w.url+"sql", strings.NewReader(text))
		w.check(err)
		resp, err := http.DefaultClient.Do(r)
		w.check(err)
		w.check(resp.Body.Close())
		return resp
	}
	if resp := post("SELECT * FROM minutes"); resp.StatusCode != http.StatusOK || resp.Header.Get(server.TxidHeader) != fmt.Sprint(txid) { //nolint:bodyclose // post has
		t.Errorf("a POST: %s, with the headers %v", resp.Status, resp.Header)
	}
	if resp := post(strings.Repeat(" ", 1<<20) + "SELECT 1"); resp.StatusCode != http.StatusRequestEntityTooLarge { //nolint:bodyclose // likewise
		t.Errorf("a long POST: %s", resp.Status)
	}
}

// Each batch adds the same amounts to two states, so their sums differ only between txids.
func TestAnAdHocQuerySeesOneTxid(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 0, 1000*time.Hour)
	q, seen := url.QueryEscape("SELECT (SELECT sum(amount) FROM totals) IS NOT DISTINCT FROM (SELECT sum(amount) FROM minutes)"), map[int]bool{}
	w.await("queries have seen several txids", func() bool {
		result := get[struct {
			Txid int
			Rows [][]bool
		}](w, "sql/rows?q=%s", q)
		seen[result.Txid] = true
		if !result.Rows[0][0] {
			t.Fatalf("the sums differ at txid %d", result.Txid)
		}
		return len(seen) == 10
	})
}
