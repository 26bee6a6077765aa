package query

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Table is the rows of a state or of a stream in one snapshot.
type Table struct {
	Schema state.Schema
	Stream *plan.Stream // nil for a state
	// SQL has the declared columns of a table or a view of a pipeline in SQL.
	SQL []plan.SQLColumn
	// Indexes lists the view's indexes that exist in the snapshot.
	Indexes []plan.Index
	// Pace may be set. It is called between small pieces of the work of computing a stream, and may wait.
	Pace func()

	snap    *pebblestate.Snapshot
	store   *pebblestate.DB // stays when At replaces the snapshot
	answers *Answers
	planned bool     // the store does not have the state yet
	notices []string // see Rewound
}

// Definition returns the plan's definition, or an empty one if the plan has none.
func (a *Answers) Definition() *plan.Definition {
	return cmp.Or(a.plan.Definition, new(plan.Definition))
}

// Declarations returns the plan's declarations.
func (a *Answers) Declarations() plan.Declarations { return a.plan.Declarations }

// Functions returns the plan's functions.
func (a *Answers) Functions() any { return a.plan.Functions }

// Streams returns the streams of the plan, also those that are unreadable.
func (a *Answers) Streams() []*plan.Stream {
	if a.plan.Streams == nil {
		return nil
	}
	return a.plan.Streams()
}

// Tables lists the streams of the plan and the states of a snapshot, followed by the states that only the plan has. A
// stream hides the state of its operator if that has the same name.
func (a *Answers) Tables(snap *pebblestate.Snapshot) (all []*Table, _ error) {
	stored, err := snap.Schemas()
	seen := map[string]bool{}
	if o := a.Outline(); o != nil {
		for _, r := range o.Relations {
			seen[r.Name] = r.OnRead != "" || r.IsComputed() // rows under that name are those of an earlier version
		}
	}
	add := func(t Table) {
		if name := t.Schema.Name; !seen[name] {
			t.snap = snap
			t.answers = a
			t.SQL = a.plan.SQLColumns[name]
			t.store = pebblestate.StoreOf(snap)
			t.Indexes = a.usableIndexes(snap, name)
			all = append(all, &t)
			seen[name] = true
		}
	}
	for _, s := range a.Streams() {
		add(Table{Schema: s.Schema, Stream: s})
	}
	for _, s := range stored {
		if a.mismatches[s.Name] != plandiff.NotComputed { // otherwise the reader expects the columns of the plan
			add(Table{Schema: s})
		}
	}
	if len(a.plan.Sources) > 0 {
		for _, s := range compute.SchemasOf(a.plan) {
			add(Table{Schema: s, planned: true})
		}
	}
	return all, err
}

// usableIndexes returns the indexes of a view that the snapshot has, as the plan defines them.
func (a *Answers) usableIndexes(snap *pebblestate.Snapshot, view string) []plan.Index {
	return slices.DeleteFunc(slices.Clone(a.plan.Indexes[view]), func(x plan.Index) bool {
		_, stored := snap.Schema(x.State)
		return !stored || a.mismatches[x.State] == plandiff.NotComputed
	})
}

// Omits reports whether a state of the plan is legitimately absent from the store, as it can be with a plan that an
// earlier release has stored. It returns false for a state that awaits a migration, because a read that needs such a
// state must be refused.
func (a *Answers) Omits(snap *pebblestate.Snapshot, state string) bool {
	_, stored := snap.Schema(state)
	return !stored && a.mismatches[state] != plandiff.NotComputed
}

// Table returns a stream of the plan, or a state of the snapshot. The error for an unknown name lists the others.
func (a *Answers) Table(snap *pebblestate.Snapshot, name string) (*Table, error) {
	all, err := a.Tables(snap)
	if err != nil {
		return nil, err
	}
	name = a.canonical(name)
	var have []state.Schema
	for _, t := range all {
		switch {
		case a.Hides(t.Schema.Name):
		case t.Schema.Name == name && (!t.planned || t.awaitsInput()):
			return t.rewound(), nil
		case !t.planned:
			have = append(have, t.Schema)
		}
	}
	if err := cmp.Or(a.checkVersion(plandiff.AsStored, []string{name}), a.CheckPending(relname.Canonical(name))); err != nil {
		return nil, err
	}
	return nil, a.unknown(snap, name, have)
}

// Find is Table, but also finds a state that no batch has written yet.
func (a *Answers) Find(snap *pebblestate.Snapshot, name string) (*Table, error) {
	all, err := a.Tables(snap)
	if err != nil {
		return nil, err
	}
	for _, spelling := range []string{name, a.canonical(name)} {
		if i := slices.IndexFunc(all, func(t *Table) bool { return t.Schema.Name == spelling }); i >= 0 && !a.Hides(spelling) {
			return all[i].rewound(), nil
		}
	}
	return a.Table(snap, name)
}

// canonical removes the default schema from the name of an SQL table or view, so public.orders becomes orders.
func (a *Answers) canonical(name string) string {
	if canonical := relname.Canonical(name); a.plan.SQLColumns[canonical] != nil {
		return canonical
	}
	return name
}

// StoredTable is Table for a reader that needs stored rows, so it finds no stream.
func (a *Answers) StoredTable(snap *pebblestate.Snapshot, name string) (*Table, error) {
	if a.plan.Streams != nil && !a.Hides(name) {
		return NewReadGate(nil, a.gate.options).Table(snap, name)
	}
	return a.Table(snap, name)
}

// awaitsInput reports whether t is a table or a view in SQL that has no rows because its pipeline has had no input. A
// pipeline with totals runs its first batch without input, and has no results before that. A state may also await the
// load of a database's table, which Check reports.
func (t *Table) awaitsInput() bool {
	awaitsLoad := func(s *plan.Source) bool {
		return s.Received != nil && (t.Txid() == 0 || s.Received.State == t.Schema.Name)
	}
	if slices.ContainsFunc(t.answers.plan.Sources, awaitsLoad) {
		return true
	}
	return t.SQL != nil && t.Txid() == 0 && !t.answers.plan.StartsWithoutInput()
}

// At returns the same table in another snapshot of the same pebblestate.LayoutOf.
func (t *Table) At(snap *pebblestate.Snapshot) Table {
	moved := *t
	moved.snap = snap
	return moved
}

// HoldsSQLValues reports whether t is a table or a view in SQL, whose stored values have been converted to their types.
func (t *Table) HoldsSQLValues() bool { return t.SQL != nil }

// IsSource reports whether t holds the rows of a source, as a table in SQL does.
func (t *Table) IsSource() bool {
	return slices.ContainsFunc(t.answers.plan.Sources, func(s *plan.Source) bool { return s.ID == t.Schema.Name })
}

// TimeZone returns the time zone of a pipeline in SQL, or "" for UTC.
func (t *Table) TimeZone() string { return t.answers.Definition().TimeZone }

// Snapshot returns the snapshot that the table reads. It may have been rewound.
func (t *Table) Snapshot() *pebblestate.Snapshot { return t.snap }

// Txid returns the txid of the table's snapshot.
func (t *Table) Txid() batch.Txid { return t.snap.Txid() }

// CheckAtLeast fails if a suspension has moved the table before the txid that a request needs.
func (t *Table) CheckAtLeast(ctx context.Context) error {
	if t.notices == nil {
		return nil
	}
	return staleness.CheckAtLeast(ctx, t.Txid())
}

// Write writes the rows that Rows would select to w, but for the timers of an updater one row for each timer. It
// validates the request before it calls w.Begin. The keys have the spelling of the context.
func (t *Table) Write(ctx context.Context, keys []string, w RowWriter) error {
	if err := cmp.Or(t.Check(ctx), t.CheckAtLeast(ctx)); err != nil {
		return err
	}
	prefixes, err := t.Keys(ctx, keytext.Of(ctx), keys)
	if err != nil {
		return err
	}
	switch timers, err := t.holdsTimers(); {
	case err != nil:
		return err
	case timers:
		return t.writeTimers(ctx, prefixes, w)
	}
	if err := CheckListable(ctx, t.snap, t.Schema); err != nil {
		return err
	}
	warnings, err := t.Warnings()
	if err != nil {
		return err
	}
	Warn(w, warnings...)
	texts := t.TextsFor(w)
	if err := w.Begin(t.Txid(), Columns(t.Schema)); err != nil {
		return err
	}
	return t.rowsAs(ctx, texts, prefixes, w.Row)
}

// Rows passes the rows whose leading key columns equal keys (all rows if there are none) to emit. The row may be used
// until emit returns.
func (t *Table) Rows(ctx context.Context, keys []string, emit func(row []value.Value) error) error {
	prefixes, err := t.Keys(ctx, keytext.Literal, keys)
	if err != nil {
		return err
	}
	return t.rowsAs(ctx, nil, prefixes, emit)
}

// rowsAs is Rows for encoded prefixes, with each row converted by texts, unless that is nil.
func (t *Table) rowsAs(ctx context.Context, texts Texts, prefixes [][]byte, emit func(row []value.Value) error) error {
	var row []value.Value
	for r, err := range t.ScanSpans(ctx, spansOf(prefixes)) {
		if err != nil {
			return err
		}
		if row, err = DecodeFor(texts, row[:0], t.Schema, r.Key, r.Value); err != nil {
			return err
		}
		if texts != nil {
			texts.Convert(row)
		}
		if err := emit(row); err != nil {
			return err
		}
	}
	return nil
}

// Scan iterates over the encoded rows in a span, which Decode reads. They come in key order, except those of a join and
// of a merged stream. If start is not nil, it is the key of a row in the span, and the rows before it are left out.
func (t *Table) Scan(ctx context.Context, span Span, start []byte) iter.Seq2[pebblestate.Row, error] {
	if t.Stream != nil {
		return t.scanStream(ctx, ResultKeys{From: span.From, To: span.To}, start)
	}
	span.Narrow(start, nil)
	if t.Schema.Kind == "opaque" { // an operator can keep an index after its keys, whose rows Decode cannot read
		span.Narrow(nil, []byte{state.IndexMark})
	}
	switch isPaged, err := t.mayHavePages(); {
	case err != nil:
		return func(yield func(pebblestate.Row, error) bool) { yield(pebblestate.Row{}, err) }
	case isPaged:
		return t.scanPaged(ctx, span)
	}
	if !t.isOneRow(span) {
		return pebblestate.ScanDetached(ctx, t.snap, t.Schema.Name, span.From, span.To, nil)
	}
	return func(yield func(pebblestate.Row, error) bool) { // a scan would seek in every shard
		if val, ok, err := t.snap.Get(ctx, t.Schema.Name, span.From); ok || err != nil {
			yield(pebblestate.Row{Key: span.From, Value: val}, err)
		}
	}
}

// isOneRow reports whether a span covers exactly one complete key, in a state that stores one row for each key.
func (t *Table) isOneRow(span Span) bool {
	if t.Schema.Kind == "opaque" || len(t.Schema.Key) == 0 || len(t.Schema.Values) == 0 {
		return false
	}
	key, ok := leadingColumns(span.From, len(t.Schema.Key))
	return ok && len(key) == len(span.From) && bytes.Equal(span.To, enc.PrefixEnd(key))
}

// leadingColumns returns the first n columns of an encoded key. ok is false if it has fewer.
func leadingColumns(key []byte, n int) (_ []byte, ok bool) {
	rest := key
	for range n {
		var err error
		if _, rest, err = value.ViewKey(rest); err != nil {
			return nil, false
		}
	}
	return key[:len(key)-len(rest)], true
}
