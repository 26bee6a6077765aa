//go:build realsql

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/server"
)

// SortedRows returns the objects of a JSON array, each in one spelling, sorted.
func SortedRows(t *testing.T, array string) []string {
	t.Helper()
	var objects []map[string]any
	dec := json.NewDecoder(strings.NewReader(array))
	dec.UseNumber()
	if err := dec.Decode(&objects); err != nil {
		t.Fatalf("%v: %s", err, array)
	}
	var rows []string
	for _, o := range objects {
		rows = append(rows, fmt.Sprint(o))
	}
	slices.Sort(rows)
	return rows
}

// Answer returns the database's rows for a query.
func (r *Replicated) Answer(query string) []string {
	r.T.Helper()
	return SortedRows(r.T, r.SQL("SELECT coalesce(json_agg(whole), '[]') FROM ("+query+") whole"))
}

// Difference describes the first view that differs from the database, or returns "". Views have integers and text.
func (r *Replicated) Difference() string {
	r.T.Helper()
	for _, view := range slices.Sorted(maps.Keys(r.Views)) {
		code, out, errs := r.Command("query", view, "--format", "json")
		if code != 0 {
			return errs
		}
		if got, want := SortedRows(r.T, out), r.Answer(r.Views[view]); !slices.Equal(got, want) {
			return fmt.Sprintf("view %s:\n got %.2000s\nwant %.2000s", view, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	return ""
}

// CatchesUp runs the pipeline until it has caught up, checks its views, and returns its log.
func (r *Replicated) CatchesUp() string {
	r.T.Helper()
	log := r.Run(0)
	if d := r.Difference(); d != "" {
		r.T.Fatalf("%s\n%s", d, log)
	}
	return log
}

// CopiesNothing is CatchesUp for a run that must not copy a table.
func (r *Replicated) CopiesNothing() string {
	r.T.Helper()
	log := r.CatchesUp()
	if strings.Contains(log, "copied") {
		r.T.Errorf("a table was copied:\n%s", log)
	}
	return log
}

// Resyncs checks that a run stops for missed changes, and that following its advice makes the views right.
func (r *Replicated) Resyncs(texts ...string) {
	r.T.Helper()
	r.HaltsWith(batch.CodeChangesMissed).Says(texts...).Follow("resync")
	r.CatchesUp()
}

// Follows waits until the views of the running pipeline equal the database.
func (r *Replicated) Follows() {
	r.T.Helper()
	r.Until("the views equal the database", func() bool { return r.Difference() == "" })
}

// FollowsOn is like Follows for one replica.
func (r *Replicated) FollowsOn(p *Pod) {
	r.T.Helper()
	p.Job.Await("the load", func(st *server.Status) bool { return st.Committed > 0 })
	there := *r
	there.Job = p.Job
	there.Follows()
}
