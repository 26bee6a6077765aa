package backlog

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// reader collects the results of a run. It leaves out the private rows of operators, and whatever identifies a batch.
type reader struct {
	test    *Test
	plan    *plan.Plan
	snap    *pebblestate.Snapshot
	outputs scripted.Outputs
	results results
}

func (r *reader) readAll(ctx context.Context) error {
	tables, err := query.NewAnswers(r.plan).Tables(r.snap)
	if err != nil {
		return err
	}
	roles := r.plan.Roles().Covering(compute.SchemasOf(r.plan))
	for _, t := range tables {
		if err := r.readTable(ctx, t, roles); err != nil {
			return fmt.Errorf("reading %s: %w", t.Schema.Name, err)
		}
	}
	for _, s := range r.plan.Sinks {
		if err := r.readSink(ctx, s.Name); err != nil {
			return fmt.Errorf("reading the output of sink %s: %w", s.Name, err)
		}
	}
	return nil
}

func (r *reader) readTable(ctx context.Context, t *query.Table, roles plan.Roles) error {
	switch name := t.Schema.Name; {
	case t.Stream != nil && t.Stream.Unreadable != nil:
		return nil
	case t.Stream != nil:
		return r.readRows(ctx, t, "stream "+name)
	case name == compute.RejectedState:
		return t.Rows(ctx, nil, func(row []value.Value) error {
			// source, topic, partition, offset, n; kind, step, cause, txid, timestamp, key, value
			r.addRejected(row[5].Str(), row[6].Str(), bytesOf(row[11]))
			return nil
		})
	case roles.Is(name, plan.RoleTimers):
		timers := r.results.of("timers of " + roles.Owner(name))
		return t.EachTimer(ctx, nil, func(key []byte, at int64) error {
			timers.add(key, plan.TimeText(at))
			return nil
		})
	case slices.Contains(r.test.Watched, name):
		return r.readWatched(ctx, t)
	case t.Schema.Kind == "opaque" || query.IsInternal(roles, name):
		return nil
	case t.SQL != nil:
		return r.readRows(ctx, t, name)
	default:
		return r.readRows(ctx, t, "state "+name)
	}
}

func (r *reader) readRows(ctx context.Context, t *query.Table, subject string) error {
	result := r.results.of(subject)
	switch err := t.Check(ctx); {
	case batch.CodeOf(err) == batch.CodeViewFailed:
		result.add(nil, "failing row")
		return nil
	case err != nil:
		return err
	}
	keyColumns := len(t.Schema.Key)
	if len(t.Schema.Values) == 0 { // the whole row is stored as the key
		keyColumns = 0
	}
	columns := query.Columns(t.Schema)
	return t.Rows(ctx, nil, func(row []value.Value) error {
		var key []byte
		var cells []string
		for i, v := range row {
			if i < keyColumns {
				key = value.AppendKey(key, v)
			} else {
				cells = append(cells, columns[i].Name+"="+valueText(v))
			}
		}
		result.add(key, strings.Join(cells, " "))
		return nil
	})
}

// readWatched reads a state of enginetest.Watch, whose columns are the txid, the number of a value and that value.
func (r *reader) readWatched(ctx context.Context, t *query.Table) error {
	result := r.results.of("stream " + t.Schema.Name)
	return t.Rows(ctx, nil, func(row []value.Value) error {
		if isCount := row[1].Int() < 0; !isCount {
			result.add(nil, encodedText(bytesOf(row[2])))
		}
		return nil
	})
}

// addRejected leaves out the row's location, which is a txid for the result of an operator.
func (r *reader) addRejected(kind, step string, row []byte) {
	r.results.of("rejected rows").add(nil, fmt.Sprintf("%s row %s at %s", kind, bytesText(row), step))
}
