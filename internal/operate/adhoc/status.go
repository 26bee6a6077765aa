package adhoc

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/operate/adhoc/execute"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
)

// The relations tridentd.sources and tridentd.views show the status of what the pipeline declares.

var statusColumns = []sqlquery.Column{
	{Name: "name", Type: sqlfunc.Text, NotNull: true},
	{Name: "kind", Type: sqlfunc.Text},
	{Name: "status", Type: sqlfunc.Text, NotNull: true},
	{Name: "staleness", Type: sqlfunc.Interval},
	{Name: "rows", Type: sqlfunc.Int8},
	{Name: "bytes", Type: sqlfunc.Int8},
	{Name: "cause", Type: sqlfunc.Text},
	{Name: "processor_time", Type: sqlfunc.Interval},
	{Name: "shared_processor_time", Type: sqlfunc.Interval},
	{Name: "disk_bytes", Type: sqlfunc.Int8},
	{Name: "shared_disk_bytes", Type: sqlfunc.Int8},
	{Name: "shared_with", Type: sqlfunc.Text},
	{Name: "history", Type: sqlfunc.Text},
	{Name: "as_written_since", Type: sqlfunc.Timestamptz},
}

// subject is what one of their rows is about.
type subject struct {
	name, kind string
	isSource   bool
	refusal    string // see plan.Relation.Refused
	held       string // see plan.Relation.Held
	replaced   string // see query.Answers.Replaced
	sources    []string
	state      string   // the one with its rows; empty if there is none
	reads      []*Table // the stored tables that a read of it needs
	pending    error    // set if only the file of this process has it, and not the store's version
}

// addStatus adds both relations, unless the pipeline uses their names.
func (c *Catalog) addStatus(a *query.Answers, readCosts func(context.Context) []query.Cost) {
	c.status = map[string]*execute.Table{}
	add := func(name string, subjects func(*query.Answers) []subject) {
		if c.byName[name] != nil {
			return
		}
		c.relations = append(c.relations, &sqlquery.Relation{Name: name, Columns: statusColumns})
		c.status[name] = execute.Computed(statusColumns, func(ctx context.Context, snap *pebblestate.Snapshot) ([][]value.Value, error) {
			var costs []query.Cost
			if readCosts != nil && c.outline != nil {
				costs = readCosts(ctx)
			}
			stored, err := definition.RecordedAt(snap)
			if err != nil {
				return nil, err
			}
			var rows [][]value.Value
			for _, s := range subjects(a) {
				rows = append(rows, slices.Concat(s.row(ctx, snap), s.cost(costs), s.history(a.Definition(), stored.Marks)))
			}
			return rows, context.Cause(ctx)
		})
	}
	add("tridentd.sources", c.sourceSubjects)
	add("tridentd.views", c.viewSubjects)
}

func (c *Catalog) sourceSubjects(a *query.Answers) (all []subject) {
	for _, name := range a.Sources() {
		s := subject{name: name, isSource: true, sources: []string{name}}
		if r := c.outline.Relation(name); r != nil {
			s.kind = r.Connector
			if r.Stored {
				s.state = name
			}
		}
		all = append(all, s)
	}
	return all
}

func (c *Catalog) viewSubjects(a *query.Answers) (all []subject) {
	if c.outline == nil {
		return c.stateSubjects()
	}
	for _, r := range c.outline.Relations {
		s := subject{name: r.Name, kind: string(r.Kind), held: r.Held}
		s.replaced = a.Replaced(r.Name)
		if r.Refused {
			s.refusal = r.Name + " " + r.Unreadable
		} else if r.Hidden {
			continue
		}
		switch r.Kind {
		case plan.KindTable:
			continue
		case plan.KindSink:
			if def := a.Definition().Sink(r.Name); def != nil {
				s.sources, s.state = def.Sources, def.State
			}
		case plan.KindMaterializedView:
			s.state = r.Name
			c.addInputs(&s, a)
		case plan.KindView:
			c.addInputs(&s, a)
		}
		all = append(all, s)
	}
	for _, r := range a.Pending() {
		if r.Kind != plan.KindTable && c.outline.Relation(r.Name) == nil {
			all = append(all, subject{name: r.Name, kind: string(r.Kind), pending: a.NotComputed(r.Name)})
		}
	}
	return all
}

// Inputs returns the stored tables that a read of t needs. That is t itself, unless it is computed on read.
func (e *Engine) Inputs(snap *pebblestate.Snapshot, t *Table) ([]*Table, error) {
	if t.Stored != nil {
		return []*Table{t}, nil
	}
	c, err := e.Catalog(snap)
	if err != nil {
		return nil, err
	}
	s := subject{name: t.Name}
	c.addInputs(&s, e.answers)
	return s.reads, nil
}

// addInputs sets what a view depends on. It follows plain views down to stored relations and sources.
func (c *Catalog) addInputs(s *subject, a *query.Answers) {
	names := []string{s.name}
	for i := 0; i < len(names); i++ {
		switch t, r := c.byName[names[i]], c.outline.Relation(names[i]); {
		case t != nil && t.Stored != nil && (r == nil || r.Stored):
			s.reads = append(s.reads, t)
			s.sources = append(s.sources, t.sources()...)
		case r == nil:
		case slices.Contains(a.Sources(), r.Name):
			s.sources = append(s.sources, r.Name)
		default:
			reads := r.Reads
			if r.OnRead != "" {
				reads = r.ComputedFrom
			}
			for _, read := range reads {
				if !slices.Contains(names, read) {
					names = append(names, read)
				}
			}
		}
	}
}

// stateSubjects lists the readable states and streams of a pipeline in YAML or Go.
func (c *Catalog) stateSubjects() (all []subject) {
	for _, t := range c.Tables {
		if t.Stored == nil || t.Unreadable != "" || len(t.sources()) == 0 {
			continue
		}
		s := subject{name: t.Name, kind: "stream", sources: t.sources(), reads: []*Table{t}}
		if t.Stored.Stream == nil {
			s.kind, s.state = "state", t.Name
		}
		all = append(all, s)
	}
	return all
}

// Views implements query.SQL.
func (e *Engine) Views(ctx context.Context, snap *pebblestate.Snapshot) (all []query.ViewStatus, _ error) {
	c, err := e.Catalog(snap)
	if err != nil {
		return nil, err
	}
	for _, s := range c.viewSubjects(e.answers) {
		status, _ := s.status(ctx, snap)
		all = append(all, status)
	}
	return all, context.Cause(ctx)
}

func (s *subject) status(ctx context.Context, snap *pebblestate.Snapshot) (query.ViewStatus, staleness.Measure) {
	reader := staleness.FromContext(ctx)
	m := reader.Report.Measure(s.sources, reader.At)
	condition, cause := s.trouble(ctx, reader.Report, snap)
	if drifts := reader.Report.Drift.ByView[s.name]; condition == "" && len(drifts) > 0 {
		condition, cause = staleness.Drifted, strings.Join(drifts, "; ")
	}
	return query.ViewStatus{Name: s.name, Status: cmp.Or(condition, m.Condition()), Cause: cmp.Or(cause, m.Cause)}, m
}

// row returns the values of statusColumns up to the cause. A size that cannot be read is null, so that the status still
// shows.
func (s *subject) row(ctx context.Context, snap *pebblestate.Snapshot) []value.Value {
	status, m := s.status(ctx, snap)
	var age, rows, bytes value.Value
	if m.Known {
		age = intervalOf(m.Age)
	}
	if _, stored := snap.Schema(s.state); stored {
		if size, err := snap.Size(ctx, s.state); err == nil {
			bytes = value.IntOf(size.Bytes)
			if size.Keys >= 0 {
				rows = value.IntOf(size.Keys)
			}
		}
	}
	return []value.Value{
		value.StringOf(s.name), textOrNull(s.kind), value.StringOf(string(status.Status)), age, rows, bytes,
		textOrNull(status.Cause),
	}
}

// cost returns the values of the columns for costs. They are null if the subject's is not among the given ones.
func (s *subject) cost(all []query.Cost) []value.Value {
	at := slices.IndexFunc(all, func(c query.Cost) bool { return c.Name == s.name })
	if at < 0 {
		return make([]value.Value, 5)
	}
	c := all[at]
	return []value.Value{
		intervalOf(c.Time), intervalOf(c.SharedTime), value.IntOf(c.Bytes), value.IntOf(c.SharedBytes),
		textOrNull(strings.Join(c.SharedWith, ", ")),
	}
}

// history returns the values of the last two columns. They are null unless the subject depends on a marked state.
func (s *subject) history(d *plan.Definition, marks map[string]plan.Mark) []value.Value {
	mark := marks[s.state]
	for _, t := range s.reads {
		mark = mark.Merge(marks[t.Name])
	}
	for _, operator := range d.SinkOperators[s.name] {
		mark = mark.Merge(marks[operator])
	}
	if mark.Kind == "" {
		return make([]value.Value, 2)
	}
	return []value.Value{value.StringOf(string(mark.Kind)), value.TimeOf(mark.Time.UnixNano())}
}

// trouble returns the condition of a subject and its cause, if that is more than a matter of its staleness.
func (s *subject) trouble(ctx context.Context, report staleness.Report, snap *pebblestate.Snapshot) (staleness.Condition, string) {
	if s.isSource {
		return report.Sources[s.name].Condition, ""
	}
	if s.held != "" {
		return staleness.Held, s.held
	}
	if s.refusal != "" {
		return staleness.Failed, s.refusal
	}
	if s.pending != nil {
		return staleness.Loading, s.pending.Error()
	}
	if cause, held := report.HeldSinks[s.name]; held {
		return staleness.Held, cause
	}
	for _, t := range s.reads {
		rewound := query.RewindTables(snap, t.Stored)
		stored := t.Stored.At(rewound.Snapshot)
		err := stored.Check(ctx)
		if err == nil && t.Name != s.name {
			err = stored.CheckDerivable()
		}
		switch _, ranAway := errors.AsType[*runaway.Error](err); {
		case ranAway:
			return staleness.Suspended, err.Error()
		case batch.CodeOf(err) == batch.CodeLoading:
			return staleness.Loading, report.WithSlowBatch(err.Error())
		case err != nil:
			return staleness.Failed, err.Error()
		case len(rewound.Notices) > 0:
			return staleness.Stale, rewound.Notices[0]
		}
	}
	if s.replaced != "" {
		return staleness.Stale, s.replaced
	}
	for _, name := range s.sources {
		if source := report.Sources[name]; source.Condition == staleness.Stale { // it is paused
			return staleness.Stale, source.Cause
		}
	}
	return "", ""
}

func textOrNull(text string) value.Value {
	if text == "" {
		return value.NullValue()
	}
	return value.StringOf(text)
}

func intervalOf(d time.Duration) value.Value {
	return sqlfunc.Argument(sqlfunc.IntervalOf(pgtext.Interval{Micros: d.Microseconds()}))
}
