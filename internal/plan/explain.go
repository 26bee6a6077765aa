package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/state"
)

// Report holds what a front end has found out about a plan's results, for the command validate. No result depends on
// it.
type Report struct {
	// Streams says of each stream whether it is append-only or updating, and what identifies its rows.
	Streams []Remark
	// BatchDependent lists the steps whose results depend on more than the records, and why.
	BatchDependent []Remark
	// Warnings describe what is valid but probably not intended, and what to do about it.
	Warnings []string
	// Skipped counts the statements of a file in SQL that have no meaning for a pipeline, by kind.
	Skipped []Remark
	// SinkStates lists, by sink, the states that its rows depend on.
	SinkStates map[string][]string
}

// Explanation describes a plan to users: its stages in order, what is kept for how long, which states can grow without
// bound, and the delivery guarantee of each external system.
type Explanation struct{ Stages, Kept, Unbounded, Guarantees []Remark }

// Remark is one line of an explanation: a subject, and a statement about it.
type Remark struct {
	What, Says string
	part       string // see PartOf
}

// PartOf returns the name of the state or the exchange that a remark is about, or "". Only the remarks of
// Explanation.Kept, Explanation.Unbounded and Cluster.Remarks have one.
func PartOf(r Remark) string { return r.part }

// Explain describes how p runs in a store with the given number of shards.
func (p *Plan) Explain(shards int) Explanation {
	var x Explanation
	for _, s := range p.Sources {
		says := "a task for each partition: read, decode, all steps up to the next exchange, map-side combine"
		if s.Parallel > 0 {
			says += fmt.Sprintf("; at most %d at once", s.Parallel)
		}
		x.stage("source "+s.ID, says)
	}
	placed := func(before *Exchange) {
		for _, q := range p.Persists {
			if q.Before != before {
				continue
			}
			says := "the rows of each partition, one after the other, change state " + q.Schema.Name
			if q.Next != nil {
				says += "; its output goes to later exchanges"
			}
			x.stage("persist "+q.Name, says)
		}
	}
	for _, e := range p.Exchanges {
		placed(e)
		if !p.Roles().Is(e.Name, RoleFailures) {
			x.stage("exchange "+e.Name, e.explain(shards))
		}
	}
	placed(nil)
	for _, s := range p.Sinks {
		what := "rows"
		if s.Name == DeadLettersSink {
			what = "rejected records"
		}
		x.stage("sink "+s.Name, s.Describe+": each batch's "+what+", in the order of the batches")
		says := "exactly once (transactional): the txid is written with the output"
		if s.AtLeastOnce {
			says = "at least once (non-transactional): after a crash the last batch may be sent again, unchanged"
		}
		x.Guarantees = append(x.Guarantees, Remark{What: "sink " + s.Name, Says: says})
	}
	for _, o := range p.ExternalStates {
		x.stage("state "+o.Schema.Name, o.Describe+": the batch's changes, sent when it commits")
		const says = "exactly once (transactional): its rows are those of a whole batch"
		x.Guarantees = append(x.Guarantees, Remark{What: "state " + o.Schema.Name, Says: says})
	}
	p.explainStates(&x)
	p.explainGrowth(&x)
	p.explainRest(&x)
	return x
}

func (x *Explanation) stage(what, says string) {
	x.Stages = append(x.Stages, Remark{What: what, Says: says})
}

func (x *Explanation) keep(what, says string) {
	x.Kept = append(x.Kept, Remark{What: what, Says: says})
}

func (x *Explanation) keepPart(kind, name, says string) {
	x.Kept = append(x.Kept, Remark{What: kind + " " + name, Says: says, part: name})
}

// explain says what an exchange does.
func (e *Exchange) explain(shards int) string {
	work, rows := "", "its rows"
	switch kind := e.Kind.(type) {
	case *Lookup:
		if kind.Call != nil {
			return "rows wait for the answers of a service, which are recorded with the batch; " +
				"then one task per upstream task forwards them in order"
		}
		return "rows wait until the batch has updated the state that they look up; " +
			"then one task per upstream task forwards them in order"
	case *Shuffle:
		switch {
		case kind.Previews != 0:
			return "only in a batch that needs it, collects some keys of a later exchange"
		case kind.Merge == nil:
			work = "rows of the batch brought together"
		default:
			work = "totals of the batch"
		}
	case *Fold:
		work, rows = kind.explain()
	case *Process:
		work = "a keyed operator stores its rows in state " + kind.State.Schema.Name
		if kind.Output != nil {
			work += " and its results in state " + kind.Output.Schema.Name
		}
	}
	text := fmt.Sprintf("%d shards by key", shards)
	if e.Parallel > 0 {
		text += fmt.Sprintf(", at most %d at once", e.Parallel)
	}
	text += "; " + work
	if e.Next != nil {
		text += "; then a task for each shard takes " + rows + " on"
	}
	return text
}

// explain says how the state is written, and which rows go to the next stage.
func (f *Fold) explain() (work, rows string) {
	work = "state " + f.State.Schema.Name + " is read, changed and written"
	if f.State.Mergeable {
		work = "state " + f.State.Schema.Name + " is written without being read"
	}
	switch f.State.Emit &^ EmitDeletes {
	case EmitUpdates:
		return work, "the new values"
	case EmitCloses:
		return work, "the rows of windows that close"
	case EmitUpdates | EmitCloses, EmitUpdates | EmitCloses | EmitOnTime:
		return work, "the new values, and the rows of windows that close"
	case EmitUpdates | EmitCloses | EmitOnTime | OmitEarly:
		return work, "the rows of windows that end, and their corrections"
	default:
		return work, "its rows"
	}
}

// explainStates says how long the rows of each state are kept.
func (p *Plan) explainStates(x *Explanation) {
	for _, e := range p.Exchanges {
		switch kind := e.Kind.(type) {
		case *Fold:
			x.keepPart("state", kind.State.Schema.Name, keptText(&kind.State.Schema, ""))
		case *Process:
			if !p.Roles().Is(e.Name, RoleFailures) {
				kind.explainStates(x)
			}
		case *Shuffle, *Lookup:
		}
	}
	if slices.ContainsFunc(p.Exchanges, func(e *Exchange) bool { return p.Roles().Is(e.Name, RoleFailures) }) {
		x.keepPart("states", RoleFailures.Of("*"), "each row that fails a view, until it is corrected or deleted")
	}
	for _, c := range p.Copies {
		x.keepPart("copy", c.Schema.Name, c.explain())
	}
	for _, q := range p.Persists {
		x.keepPart("state", q.Schema.Name, "until its function deletes them")
	}
	for _, t := range p.Statics {
		x.keep("table "+t.Name, "a copy of each version that a batch in the ledger has used")
	}
	rejected := "indefinitely"
	if p.RejectedRetention > 0 {
		rejected = Duration(p.RejectedRetention)
	}
	x.keepPart("state", "_rejected", rejected)
}

func (p *Process) explainStates(x *Explanation) {
	own, output := "as its operator says", "as its operator says"
	if op, ok := p.NewOperator().(RetentionDescriber); ok {
		own, output = op.DescribeRetention()
	}
	if p.State.Lag > 0 {
		own += "; " + Duration(p.State.Lag) + " longer for late rows"
	}
	x.keepPart("state", p.State.Schema.Name, keptText(&p.State.Schema, own))
	if p.Output != nil {
		x.keepPart("state", p.Output.Schema.Name, keptText(&p.Output.Schema, output))
	}
	if p.Index != nil {
		x.keepPart("state", p.Index.Schema.Name, own)
	}
}

// explainGrowth lists the states that no window, TTL or retention bounds.
func (p *Plan) explainGrowth(x *Explanation) {
	grows := func(s *state.Schema, how string) {
		if how == "" {
			return
		}
		if p.Outline != nil {
			if op := p.Outline.InternalOf(s.Name); op != nil && op.Bounded != "" {
				how += "; to limit it, " + op.Bounded
			}
		}
		x.Unbounded = append(x.Unbounded, Remark{What: "state " + s.Name, Says: how, part: s.Name})
	}
	for _, e := range p.Exchanges {
		if e.Rows() == nil {
			continue
		}
		s := &e.Rows().Schema
		switch collects := slices.ContainsFunc(s.Values, aggfunc.HoldsLongList); {
		case p.keepsWindows(s.Name) && p.InSQL:
			grows(s, "grows with the number of windows; to limit it, set window_retention")
		case p.keepsWindows(s.Name):
			grows(s, "grows with the number of windows; to limit it, set their retention")
		case e.Process() != nil:
			if g, ok := e.NewOperator().(Growing); ok {
				grows(s, g.Grows(len(e.OwnState().Schema.Key) > 0))
			}
		case s.Window != nil:
		case collects:
			grows(s, "grows with the number of rows, because collect() keeps every value")
		default:
			grows(s, GrowsWithKeys(len(s.Key) > 0))
		}
	}
	for _, q := range p.Persists {
		grows(&q.Schema, "grows unless its function deletes rows")
	}
}

// keepsWindows reports whether a state that is not a companion has StateDefinition.KeepsWindows.
func (p *Plan) keepsWindows(name string) bool {
	if p.Definition == nil || p.Definition.Roles.IsCompanion(name) {
		return false
	}
	s := p.Definition.State(name)
	return s != nil && s.KeepsWindows
}

// KeptFor says how long the rows of a window are kept. from says how a limited retention is measured.
func KeptFor(retention time.Duration, from string) string {
	if retention == UnlimitedRetention {
		return "indefinitely"
	}
	return Duration(retention) + " " + from
}

// AfterClosing says how long the rows of a window in event time are kept.
func AfterClosing(retention time.Duration) string {
	return KeptFor(retention, "of batch time after the window has closed")
}

func keptText(s *state.Schema, says string) string {
	switch {
	case says != "":
	case s.Window != nil && s.Window.ByBatch:
		says = KeptFor(time.Duration(s.Window.Retention), "after the window has closed")
	case s.Window != nil:
		says = AfterClosing(time.Duration(s.Window.Retention))
	default:
		says = "indefinitely"
	}
	return says
}

// explainRest says how long the ledger and the savepoints are kept.
func (p *Plan) explainRest(x *Explanation) {
	l := p.Ledger.WithDefaults()
	age, bytes := l.MaxAge, l.MaxBytes
	var bounds []string
	if age > 0 {
		bounds = append(bounds, Duration(age))
	}
	if bytes > 0 {
		bounds = append(bounds, phrase.Bytes(bytes))
	}
	if l.MaxBatches > 0 {
		bounds = append(bounds, fmt.Sprintf("%d batches", l.MaxBatches))
	}
	says := "indefinitely"
	switch len(bounds) {
	case 0:
	case 1:
		says = bounds[0]
	default:
		says = strings.Join(bounds, " or ") + ", whichever is less"
	}
	if l.Changes {
		says += "; with what each batch changed"
	}
	x.keep("ledger", says)
	s := p.Savepoints
	if s.To == "" {
		x.keep("savepoints", "those made by command, and before a migration")
		return
	}
	every, n := s.Every, s.Keep
	if every == 0 {
		every = DefaultSavepointEvery
	}
	if n == 0 {
		n = DefaultSavepointKeep
	}
	x.keep("savepoints", fmt.Sprintf("the last %d, one every %s", n, Duration(every)))
}

// Duration formats a duration with days and without parts that are zero: 7d, 1h30m, 500ms.
func Duration(d time.Duration) string {
	const day = 24 * time.Hour
	if d <= 0 || d < time.Second {
		return d.String()
	}
	days := ""
	if d >= day {
		days = fmt.Sprintf("%dd", d/day)
		d %= day
		if d == 0 {
			return days
		}
	}
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return days + text
}
