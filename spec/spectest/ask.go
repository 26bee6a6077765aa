package spectest

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/state"
)

// checkCalls returns an error if the test calls an unknown query, or expects a column that the query does not return.
// It does not check the arguments, because a test may expect the query to reject them.
func (r *run) checkCalls() error {
	for _, b := range r.test.Batches {
		for i := range b.Expect.Calls {
			c := &b.Expect.Calls[i]
			q, err := query.Named(r.plan, c.Query.Text)
			if err != nil {
				return r.test.ProblemAt(c.Query, "", "%v", err)
			}
			if c.Answer != nil {
				if err := r.checkColumns(c.Answer, "query "+q.Name, q.Columns); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// ask runs a batch's query calls on the snapshot after that batch, and returns a message for each unexpected result.
func (r *run) ask(ctx context.Context, answers *query.Answers, snap *pebblestate.Snapshot, clock time.Time) (failures []string, err error) {
	txid := snap.Txid()
	for i := range r.test.Batches[txid-1].Expect.Calls {
		c := &r.test.Batches[txid-1].Expect.Calls[i]
		q, err := query.Named(r.plan, c.Query.Text)
		if err != nil {
			return nil, err
		}
		rows, err := call(ctx, answers, q, c.Args, snap, clock)
		if cause := context.Cause(ctx); cause != nil {
			return nil, cause
		}
		if f := r.compareAnswer(txid, c, q, rows, err); f != "" {
			failures = append(failures, f)
		}
	}
	return failures, nil
}

// call runs a query with its arguments as a JSON document, as an HTTP client would, and returns a copy of the rows.
func call(ctx context.Context, answers *query.Answers, q *plan.Query, given *spec.Literal, snap *pebblestate.Snapshot, clock time.Time) (rows [][]value.Value, err error) {
	doc := []byte("{}")
	if given != nil {
		doc = given.AppendJSON(nil)
	}
	args, err := q.Decode(doc)
	if err != nil {
		return nil, err
	}
	a, err := answers.Ask(ctx, q, args, snap, clock)
	if err != nil {
		return nil, err
	}
	err = a.Rows(func(row []value.Value) error {
		var copied []value.Value
		for _, v := range row {
			copied = append(copied, v.Clone())
		}
		rows = append(rows, copied)
		return nil
	})
	return rows, err
}

// compareAnswer compares the rows or the error of a call with the expected result. It returns a failure message, or "".
func (r *run) compareAnswer(txid batch.Txid, c *spec.TestCall, q *plan.Query, rows [][]value.Value, err error) string {
	switch {
	case c.Error == nil && err != nil:
		return fmt.Sprintf("%s: after batch %d query %s failed: %v", r.test.PlaceOf(c.Query), txid, q.Name, err)
	case c.Error == nil:
		d := difference{cols: q.Columns}
		matches := inOrder(rows, q.Columns, c.Answer.List)
		if !q.Sorted {
			matches = inAnyOrder(rows, q.Columns, c.Answer.List)
		}
		d.unmatched(rows, c.Answer.List, matches)
		return d.text(fmt.Sprintf("%s: after batch %d the answer of query %s isn't as expected", r.test.PlaceOf(c.Query), txid, q.Name))
	case err == nil:
		return fmt.Sprintf("%s: after batch %d query %s succeeded; it was expected to fail with %q", r.test.PlaceOf(c.Query), txid, q.Name, c.Error.Text)
	case !strings.Contains(err.Error(), c.Error.Text):
		return fmt.Sprintf("%s: after batch %d query %s failed, but not with %q: %v", r.test.PlaceOf(c.Query), txid, q.Name, c.Error.Text, err)
	}
	return ""
}

// unmatched adds the expected and actual rows that have no match. matches[i] is the index of the actual row that
// matches want[i], or -1.
func (d *difference) unmatched(rows [][]value.Value, want []*spec.Literal, matches []int) {
	matched := make([]bool, len(rows))
	for i, k := range matches {
		if k < 0 {
			d.want(want[i])
		} else {
			matched[k] = true
		}
	}
	for k, row := range rows {
		if !matched[k] {
			d.got(row)
		}
	}
}

// inOrder matches rows by position. For each expected row, it returns the index of the matching actual row, or -1.
func inOrder(rows [][]value.Value, cols []state.Column, want []*spec.Literal) []int {
	matches := make([]int, len(want))
	for i := range want {
		matches[i] = i
		if i >= len(rows) || !equalAll(rows[i], cols, want[i]) {
			matches[i] = -1
		}
	}
	return matches
}

// inAnyOrder is like inOrder, but ignores the order and matches as many rows as possible. An expected row that omits
// fields can equal several actual rows, so this is a maximum bipartite matching: if an actual row is already taken, the
// expected row that took it tries to find another.
func inAnyOrder(rows [][]value.Value, cols []state.Column, want []*spec.Literal) []int {
	matches, takenBy := make([]int, len(want)), make([]int, len(rows))
	for i := range matches {
		matches[i] = -1
	}
	for k := range takenBy {
		takenBy[k] = -1
	}
	var match func(i int, tried []bool) bool
	match = func(i int, tried []bool) bool {
		for k := range rows {
			if tried[k] || !equalAll(rows[k], cols, want[i]) {
				continue
			}
			tried[k] = true
			if takenBy[k] < 0 || match(takenBy[k], tried) {
				matches[i], takenBy[k] = k, i
				return true
			}
		}
		return false
	}
	for i := range want {
		match(i, make([]bool, len(rows)))
	}
	return matches
}
