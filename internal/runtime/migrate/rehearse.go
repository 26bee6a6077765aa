package migrate

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// Types do not show whether a table takes the rows of a changed query: a constraint or a length can refuse one. So
// before a migration takes effect, the sinks write its rows in a transaction that they roll back.

// rehearse refuses a migration whose first batch a table would not accept. e has the computed rows.
func (m *migration) rehearse(ctx context.Context, db *pebblestate.DB, e *Edits, r *resolution) error {
	f, err := newSwitchRows(ctx, db, e)
	if err != nil {
		return err
	}
	defer f.close()
	members, names := map[string][]sinkport.Member{}, map[string][]string{} // by address
	for _, edit := range r.editedSinks(nil) {
		opened, err := edit.Sink.Open(plan.Env{Logger: hclog.NewNullLogger()})
		if err != nil {
			return sinkRefusal(edit.Sink.Name, err)
		}
		defer opened.Close(ctx) //nolint:errcheck // nothing is committed
		table, ok := sinkport.As[sinkport.Rehearser](opened)
		if !ok || table.Address() == "" {
			continue
		}
		edit.History.Rekey(opened, edit.Given.Txid)
		at := table.Address()
		members[at] = append(members[at], sinkport.Member{
			Sink: opened, Out: m.firstOutput(f, r, edit.Sink), Pending: r.awaitsInput(edit.Sink.Name),
		})
		names[at] = append(names[at], edit.Sink.Name)
	}
	for _, at := range slices.Sorted(maps.Keys(members)) {
		m.step("trying the rows of sink " + names[at][0])
		table, _ := sinkport.As[sinkport.Rehearser](members[at][0].Sink)
		failed, err := table.Rehearse(ctx, members[at])
		if err := m.unlessOffline(sinkRefusal(names[at][failed], err)); err != nil {
			return err
		}
	}
	return nil
}

// firstOutput returns what the batch after the migration writes to a sink that upserts. It is empty if a refused row
// would not stop the pipeline, or if the sink awaits input.
func (m *migration) firstOutput(f *switchRows, r *resolution, s *plan.Sink) *sink.Output {
	out, def := new(sink.Output), r.change.Is.Sink(s.Name)
	stops := slices.ContainsFunc(m.Plan.Sources, func(s *plan.Source) bool { return s.OnBad == plan.Stop })
	if def == nil || !def.Upserts || !f.refills(def.State) || !stops || r.awaitsInput(s.Name) {
		return out
	}
	out.Stream = sink.NewStream(func(yield func(sink.Part) bool) error {
		return m.encodeResent(f, def.State, slices.Index(m.Plan.Sinks, s), yield)
	})
	out.Stream.Room = m.memory().Limit / 4
	return out
}

// awaitsInput reports whether a sink reads a table that is new or altered. Reading that table can change its rows.
func (r *resolution) awaitsInput(sinkName string) bool {
	def := r.change.Is.Sink(sinkName)
	return def != nil && slices.ContainsFunc(def.Sources, func(source string) bool {
		if r.loaded && r.isCopied(source) {
			return false
		}
		known := slices.ContainsFunc(r.change.Was.Sources, func(was plan.Part) bool {
			return cmp.Or(r.decisions.Sources[was.Name], was.Name) == source
		})
		return !known || slices.ContainsFunc(r.Alterations, func(a plandiff.Alteration) bool { return a.Is.Name == source })
	})
}

// rehearsedBytes is the size of the stored rows that are encoded at once.
const rehearsedBytes = 256 << 10

// encodeResent passes the rows of a sink's refilled state through the stage that makes its records.
func (m *migration) encodeResent(f *switchRows, state string, sinkIndex int, yield func(sink.Part) bool) error {
	holdsState := func(x *plan.Exchange) bool { return x.OwnState() != nil && x.OwnState().Schema.Name == state }
	task := m.Plan.Exchanges[slices.IndexFunc(m.Plan.Exchanges, holdsState)].Next()
	var piece []pebblestate.Row
	size := 0
	flush := func() (more bool, _ error) {
		tc := &plan.TaskContext{
			Batch: &batch.Batch{Time: m.now}, OnBad: plan.Skip, Silent: true, EventTime: txstate.NoTime,
			Sinks: make([]*sink.Buffer, len(m.Plan.Sinks)),
		}
		if err := runResent(task, tc, piece); err != nil {
			return false, err
		}
		piece, size = nil, 0
		return tc.Sinks[sinkIndex] == nil || yield(sink.Part{Records: tc.Sinks[sinkIndex].Records}), nil
	}
	for row, err := range f.refilled(state) {
		if err != nil {
			return err
		}
		piece = append(piece, row)
		size += len(row.Key) + len(row.Value)
		if size < rehearsedBytes {
			continue
		}
		if more, err := flush(); !more {
			return err
		}
	}
	_, err := flush()
	return err
}

func runResent(task plan.StageTask, tc *plan.TaskContext, rows []pebblestate.Row) error {
	if err := task.Begin(tc); err != nil {
		return err
	}
	for _, row := range rows {
		change, err := upsert.Resent(row.Value)
		if err == nil && len(change.Row) > 0 {
			err = task.Row(row.Key, change.Append(nil))
		}
		if err != nil {
			return err
		}
	}
	return task.End()
}
