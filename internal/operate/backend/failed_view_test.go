package backend

import (
	"iter"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	_ "github.com/tridentd/tridentd/adhoc"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/spec"
)

const pricesFile = `SET on_bad_record = 'fail_view';
CREATE TABLE orders (id bigint PRIMARY KEY, amount bigint, quantity bigint)
  WITH (connector = 'file', paths = 'orders.jsonl', format = 'json');
CREATE MATERIALIZED VIEW prices AS SELECT id, amount / quantity AS price FROM orders;
CREATE MATERIALIZED VIEW revenue AS SELECT sum(amount) AS total FROM orders;
`

// startPrices runs pricesFile. order adds a record to its table.
func startPrices(t *testing.T) (w *world, order func(record string)) {
	w, dir := &world{T: t, reg: prometheus.NewPedanticRegistry()}, t.TempDir()
	orders, err := os.Create(filepath.Join(dir, "orders.jsonl"))
	w.check(err)
	t.Cleanup(func() { w.check(orders.Close()) })
	file, err := spec.Parse("shop.sql", []byte(pricesFile), spec.Options{Dir: dir})
	w.check(err)
	pl, err := file.Plan()
	w.check(err)
	w.start(engine.Wrap(pl))
	return w, func(record string) {
		w.Helper()
		read := run.Of(w.h).Profile().Records
		_, err := orders.WriteString(record + "\n")
		w.check(err)
		w.await("the order is processed", func() bool { return run.Of(w.h).Profile().Records > read })
	}
}

// Every reader of a view gets the error of a failing row, also one that is waiting for changes, until the row is
// corrected.
func TestRemedyForViewFailed(t *testing.T) {
	w, order := startPrices(t)
	order(`{"id": 1, "amount": 10, "quantity": 2}`)
	reader, err := engine.NewReader[int64, int64](w.h, "prices")
	w.check(err)
	nextEvent, stopEvents := iter.Pull2(w.events("states/prices/changes"))
	defer stopEvents()
	nextDelta, stopDeltas := iter.Pull2(reader.Subscribe(t.Context()))
	defer stopDeltas()
	name, _, _ := nextEvent()
	w.equal("the first event", name, "changes")
	_, err, _ = nextDelta()
	w.check(err)

	order(`{"id": 7, "amount": 30, "quantity": 0}`) // it changes no row of the view
	const message = "view prices: table orders, key 7: amount / quantity: division by zero"
	requests := []string{
		"states/prices", "states/prices/rows", "states/prices/changes", "states/prices/download",
		"states/prices/diff?from=1", "states/prices/explain?key=1",
		"sql?q=" + url.QueryEscape("SELECT count(*) FROM prices"),
	}
	for _, request := range requests {
		status, body := w.call("GET " + request)
		if text := string(body); status != http.StatusConflict || !strings.Contains(text, message) ||
			!strings.Contains(text, "correct or delete the row") {
			t.Errorf("%s: %d %s", request, status, body)
		}
	}
	if name, data, _ := nextEvent(); name != "failure" || !strings.Contains(string(data), message) {
		t.Errorf("the stream of changes has the event %s %s", name, data)
	}
	_, subscribed, _ := nextDelta()
	_, _, got := reader.Get(t.Context(), 1)
	_, _, read := engine.ReadState[int64, int64](t.Context(), w.h, "prices")
	for _, err := range []error{subscribed, got, read} {
		if batch.CodeOf(err) != batch.CodeViewFailed || !strings.Contains(err.Error(), message) {
			t.Errorf("in Go: %v", err)
		}
	}
	w.equal("another view can be read", len(get[server.Page](w, "states/revenue/rows").Rows), 1)
	w.await("the status has the view", func() bool { return len(w.h.Status().FailedViews) > 0 })
	status := get[server.Status](w, "status")
	w.equal("the failed views", status.FailedViews, []server.FailedView{
		{Name: "prices", Rows: 1, Row: "table orders, key 7", Cause: "amount / quantity: division by zero"},
	})
	w.await("the view is impaired", func() bool {
		views := get[server.Status](w, "status").ImpairedViews
		return slices.ContainsFunc(views, func(v server.ViewStatus) bool {
			return v.Name == "prices" && v.Status == "failed" && strings.Contains(v.Cause, message)
		})
	})
	w.equal("ready", status.Ready, true)
	w.equal("the number of failed views", w.metric("tridentd_views_failed"), 1)
	w.equal("the failing rows", w.metric("tridentd_view_failing_rows", "prices"), 1)
	for _, n := range get[server.Graph](w, "graph").Nodes {
		w.equal("the graph shows a failure state", strings.Contains(n.Name, "failing"), false)
	}

	order(`{"id": 7, "amount": 30, "quantity": 3}`)
	prices, _, err := engine.ReadState[int64, int64](t.Context(), w.h, "prices")
	w.check(err)
	w.equal("the corrected view", prices, map[int64]int64{1: 5, 7: 10})
	w.await("the status has no view", func() bool { return len(w.h.Status().FailedViews) == 0 })
	w.equal("the failing rows afterwards", w.metric("tridentd_view_failing_rows", "prices"), -1)
}
