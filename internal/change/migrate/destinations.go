package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/outbox"
	"github.com/tridentd/tridentd/pebblestate"
)

// Once a change has taken effect, the previous version cannot continue. So the destinations of the sinks that it adds
// or alters are checked first.

// destinationLimit bounds the check of one destination.
const destinationLimit = 20 * time.Second

// addressesLimit bounds checkAddresses, which delays every standby.
const addressesLimit = 5 * time.Second

// CheckTakeover returns the reason why an external state, or a sink that p adds or alters, would stop a run that takes
// db over. The previous version may be running. p has passed AtStart.
func CheckTakeover(ctx context.Context, p *plan.Plan, db *pebblestate.DB) error {
	if len(p.Sinks)+len(p.ExternalStates) == 0 {
		return nil
	}
	facts, err := decide.Read(ctx, db, nil)
	if err != nil {
		return err
	}
	declared, err := facts.Pending(p)
	if err != nil {
		return err
	}
	differs, err := facts.Differs(p)
	if err != nil {
		return err
	}
	if !differs && !declared {
		return checkAddresses(ctx, p, db, nil)
	}
	d, err := decide.Change(facts, p, decide.Request{Automatic: p.AutoMigration, Reloading: true})
	if err != nil {
		return err
	}
	r := resolution{Decision: *d}
	if err := checkExternalStates(ctx, r.Change); err != nil {
		return err
	}
	edited := r.editedSinks(nil)
	for _, e := range edited {
		if err := checkEdit(ctx, &e); err != nil {
			return err
		}
	}
	return checkAddresses(ctx, p, db, edited)
}

// checkAddresses returns an error if the server of a sink lacks the output that the sink has committed. It skips the
// edited sinks. The store does not record addresses, so there is no evidence that one has changed, and a server that
// does not answer passes the check.
func checkAddresses(ctx context.Context, p *plan.Plan, db *pebblestate.DB, edited []deliver.Edit) error {
	given, err := compute.LoadGiven(ctx, p, db)
	if err != nil || !slices.ContainsFunc(given, func(g compute.Given) bool { return g.Txid > 0 }) {
		return err
	}
	if !slices.ContainsFunc(p.Sinks, func(s *plan.Sink) bool { return p.SinkTraits[s.Name].OnServer }) {
		return nil
	}
	stored, err := definition.Recorded(ctx, db)
	if err != nil {
		return err
	}
	marks, err := outbox.MarksOfSinks(ctx, db, p, given)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, addressesLimit)
	defer cancel()
	for i, s := range p.Sinks {
		if !p.SinkTraits[s.Name].OnServer || slices.ContainsFunc(edited, func(e deliver.Edit) bool { return e.Sink.Name == s.Name }) {
			continue
		}
		e := deliver.Edit{Plan: p, Sink: s, Given: given[i], Marks: marks[i], History: stored.SinkHistories[s.Name]}
		if err := sinkRefusal(s.Name, e.CheckProgress(ctx)); err != nil && batch.KindOf(err) == batch.Permanent {
			return err
		}
	}
	return nil
}

// checkDestinations refuses a migration after which a sink would stop the pipeline. No batch may run.
func (m *migration) checkDestinations(ctx context.Context, r *resolution) error {
	if err := r.Change.CheckWaitingOutput(ctx, m.db); batch.CodeOf(err) == batch.CodePlanChanged {
		return cmdline.UsageError(err)
	} else if err != nil {
		return err
	}
	head, err := m.db.Store().Load(ctx)
	if err != nil {
		return err
	}
	for _, e := range r.editedSinks(m.reconnected) {
		e.Head = &head
		err := checkEdit(ctx, &e)
		if err == nil && e.Reconnects {
			err = sinkRefusal(e.Sink.Name, e.RehearseSample(ctx, m.db))
		}
		if err := m.unlessOffline(err); err != nil {
			return err
		}
	}
	return nil
}

// checkFirstImport is checkDestinations for a pipeline that follows views and has not committed yet. It may have waited
// long for its first view, and a migration of the database must not end it. A destination that does not answer passes.
func checkFirstImport(ctx context.Context, p *plan.Plan) error {
	if p.Import() == nil {
		return nil
	}
	for _, s := range p.Sinks {
		err := checkEdit(ctx, &deliver.Edit{Plan: p, Sink: s})
		if err != nil && batch.KindOf(err) == batch.Permanent {
			return err
		}
	}
	return nil
}

// previewDestinations is checkDestinations for a store whose pipeline may be running.
func (t *Target) previewDestinations(ctx context.Context, r *resolution) error {
	for _, e := range r.editedSinks(nil) {
		if err := t.warnIfUnavailable(checkEdit(ctx, &e)); err != nil {
			return err
		}
	}
	return nil
}

// warnIfUnavailable turns a transient error into a warning, so that the migrate command works while a destination is
// unreachable. It returns a permanent error unchanged.
func (t *Target) warnIfUnavailable(err error) error {
	if err == nil || batch.KindOf(err) == batch.Permanent {
		return err
	}
	t.warnf("%v", err)
	return nil
}

// unlessOffline applies warnIfUnavailable if the migrate command runs the migration. For a running pipeline it returns
// every error, because the run retries.
func (m *migration) unlessOffline(err error) error {
	if m.repeats {
		return err
	}
	return m.warnIfUnavailable(err)
}

func checkEdit(ctx context.Context, e *deliver.Edit) error {
	ctx, cancel := context.WithTimeout(ctx, destinationLimit)
	defer cancel()
	return sinkRefusal(e.Sink.Name, e.Check(ctx))
}

func sinkRefusal(name string, err error) error { return destinationRefusal("sink "+name, err) }

// destinationRefusal turns the error of a destination's check into that of the change. It returns nil for nil.
func destinationRefusal(subject string, err error) error {
	if err == nil {
		return nil
	}
	e, ok := errors.AsType[*batch.Error](err)
	if !ok {
		e = batch.NewError(batch.Transient, batch.CodeOf(err), "", err, "")
	}
	if e.Kind != batch.Permanent {
		return batch.NewError(e.Kind, e.Code, "migrate", fmt.Errorf("%s could not be checked: %w", subject, e.Err), e.Remedy)
	}
	return cmdline.UsageError(batch.NewError(batch.Permanent, batch.CodePlanChanged, "migrate",
		fmt.Errorf("the change is refused, because %s would fail: %w", subject, e.Err), "undo the change, or "+e.Remedy))
}

// editedSinks lists the sinks that the change adds or alters, plus the sinks named in the argument.
func (r *resolution) editedSinks(also []string) (all []deliver.Edit) {
	c := r.Change
	if !c.HasCommitted {
		return nil
	}
	flows := plandiff.CompareFlows(c.Was, c.Is)
	for i, s := range c.Plan.Sinks {
		if r.followsAdoption(s.Name) {
			continue
		}
		e := deliver.Edit{Plan: c.Plan, Sink: s, Given: r.Given[i], Marks: r.Marks[i], History: r.SinkHistories[s.Name]}
		e.Columns = changedColumns(&c.Was, &c.Is, s.Name)
		retyped := slices.ContainsFunc(e.Columns, func(c sinkport.Column) bool { return c.Retyped })
		differs := slices.ContainsFunc(flows, func(d plandiff.FlowDifference) bool {
			return d.Name == plan.SinkFlow(s.Name) || d.Name == plan.QueryFlow(s.Name)
		})
		resent := r.Resent(s.Name)
		altered := differs || retyped || resent
		e.Reconnects = !altered && slices.Contains(also, s.Name)
		if e.Reconnects && e.Given.Txid == 0 { // no row has shown that the types fit
			e.Columns = changedColumns(new(plan.Definition), &c.Is, s.Name)
		}
		if altered || e.Reconnects {
			all = append(all, e)
		}
	}
	return all
}

// followsAdoption reports whether a sink changes only because the pipeline adopts a database's type, and can be held if
// its destination refuses a row. To refuse such a change would fail the table's views too.
func (r *resolution) followsAdoption(sink string) bool {
	was, is := &r.Change.Was, &r.Change.Is
	isNew := func(a receiver.Adoption) bool {
		return !slices.ContainsFunc(was.Adopted, func(old receiver.Adoption) bool {
			sameColumn := old.Source == a.Source && old.Column == a.Column
			// An edit of the file can make a part of an adoption unnecessary, but never adds to one.
			return sameColumn && (old.Type == a.Type || a.Type == a.Declared) && (old.Nullable || !a.Nullable)
		})
	}
	def := is.Sink(sink)
	return def != nil && def.State != "" && slices.ContainsFunc(is.Adopted, isNew)
}

// changedColumns lists the columns of a sink that are new to its destination, or have another type.
func changedColumns(was, is *plan.Definition, sink string) (changed []sinkport.Column) {
	before, after := was.SinkForms[sink].Types, is.SinkForms[sink].Types
	switch old, now := was.Sink(sink), is.Sink(sink); {
	case old == nil || now == nil:
	case old.Destination != now.Destination:
		before = nil
	case old.Query == now.Query && before == nil: // earlier releases did not store the types
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if typ, written := before[name]; typ != after[name] {
			changed = append(changed, sinkport.Column{Name: name, Type: after[name], Retyped: written})
		}
	}
	return changed
}
