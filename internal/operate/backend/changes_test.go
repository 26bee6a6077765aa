package backend

import (
	"fmt"
	"iter"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/spec"
)

const (
	numbers = `CREATE TABLE t (id int PRIMARY KEY, n numeric)` + fromFile + `CREATE MATERIALIZED VIEW ids AS SELECT id FROM t;`
	rounded = `CREATE MATERIALIZED VIEW agg AS SELECT id, n::numeric(12,0) AS n FROM t;`
)

// reloadable runs a pipeline with one row of input. reload replaces the pipeline.
func reloadable(t *testing.T, text string) (w *world, reload func(text string)) {
	w = &world{T: t, reg: prometheus.NewPedanticRegistry()}
	dir := t.TempDir()
	add := w.embed(dir, text)
	add(`{"id": 1, "n": 1.75}`)
	return w, func(text string) {
		w.Helper()
		file, err := spec.Parse("shop.sql", []byte(text), spec.Options{Dir: dir})
		w.check(err)
		p, err := file.Plan()
		w.check(err)
		w.check(run.Of(w.h).CheckReload(t.Context(), p))
		_, err = run.Of(w.h).Reload(t.Context(), p, func(string) {})
		w.check(err)
	}
}

// follow returns a function that checks the name of the next event of a stream, and a part of its data.
func (w *world) follow(path string) (expect func(name, part string)) {
	next, stop := iter.Pull2(w.events(path))
	w.Cleanup(stop)
	return func(name, part string) {
		w.Helper()
		if got, data, _ := next(); got != name || !strings.Contains(string(data), part) {
			w.Fatalf("%s: got %s %s, want %s with %s", path, got, data, name, part)
		}
	}
}

func TestARemovedViewIsNotReadAsLive(t *testing.T) {
	stream := strings.Replace(numbers, " PRIMARY KEY", "", 1) // a reload deletes a view that it could fill again
	w, reload := reloadable(t, stream+rounded)
	type row struct{ ID int }
	expect := w.follow("states/agg/changes?initial=true")
	expect("changes", `"reset":true`)
	next, stop := iter.Pull2(engine.FollowView[row](t.Context(), w.h, "agg"))
	defer stop()
	_, err, _ := next()
	w.check(err)

	reload(stream)
	w.equal("the rows that stay stored", len(get[server.Page](w, "states/agg/rows").Rows), 1)
	const refusal = "no longer in the pipeline"
	expect("failure", refusal)
	if _, err, _ := next(); !strings.Contains(fmt.Sprint(err), refusal) {
		t.Errorf("a running follower: %v", err)
	}
	refusesView[row](w, "agg", refusal)
	for _, err := range engine.FollowView[row](t.Context(), w.h, "agg") {
		if !strings.Contains(fmt.Sprint(err), refusal) {
			t.Fatalf("a new follower: %v", err)
		}
	}
	status, body := w.call("GET states/agg/changes?initial=true")
	if status != http.StatusNotFound || !strings.Contains(string(body), refusal) {
		t.Errorf("a new request: %d %s", status, body)
	}
}

func TestChangesAsTextFollowAReload(t *testing.T) {
	w, reload := reloadable(t, numbers+rounded)
	expect := w.follow("states/agg/changes?initial=true&text=true")
	expect("changes", `["1","2"]`)
	reload(numbers + strings.Replace(rounded, "(12,0)", "(12,2)", 1))
	expect("changes", `["1","1.75"]`)
}

func TestRoutesTakeANameWithItsSchema(t *testing.T) {
	w, add := embed(t, numbers+rounded)
	expect := w.follow("states/public.agg/changes?initial=true&text=true")
	expect("changes", `"reset":true`)
	add(`{"id": 1, "n": 7}`)
	expect("changes", `["1","7"]`)
	w.equal("the rows", len(get[server.Page](w, "states/public.agg/rows").Rows), 1)
	status, _ := w.call("GET states/public.none/rows")
	w.equal("an unknown name", status, http.StatusNotFound)
}
