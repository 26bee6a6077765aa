package engine

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// History makes a table of latest rows keep each replaced or removed version for the duration keep, in event time, so
// that [LookupAsOf] can find it. A version is valid from the event time of the value that wrote it. The table's stream
// must have event times, and the table cannot also have a TTL. The versions are stored in the state NAME.history.
//
// The duration counts back from the lowest watermark of the table and of the streams that look it up, so a stream that
// lags still finds its versions.
func (t Table[K, V]) History(keep time.Duration) Table[K, V] {
	keepHistory(t.tableDef, keep)
	return t
}

func keepHistory(t *tableDef, keep time.Duration) {
	s := t.rows
	switch {
	case s == nil:
		needsLatest(t, "History")
		return
	case s.refuses("History"):
		return
	case s.history > 0 || s.hasTTL():
		t.p.errorf("History: table %s already has a history or a TTL", t.name)
		return
	case keep <= 0:
		t.p.errorf("History: table %s: the duration is %s; it must be positive", t.name, keep)
		return
	case !s.timed:
		t.p.errorf("History: table %s: its stream has no event time; call EventTime on each source", t.name)
		return
	case s.captured != nil && !s.captured.mirror(s, "History", func(o *cdc.Options) { o.History = true }):
		return
	}
	if s.captured != nil {
		ignoreSnapshots(s.sources)
	}
	if s.stamps != nil {
		s.stamps.HasHistory = true
	}
	versions := asof.InstallHistory(s.exchange, keep, s.captured != nil)
	versions.AsOf = &plan.AsOf{Keep: keep}
	s.history, t.p.timed[versions] = keep, s.sources
	for _, name := range []string{versions.Schema.Name, s.exchange.IndexState().Schema.Name} {
		t.p.define(s.trail, name, "latest")
	}
	t.p.describe("  table %s keeps a history of %s", t.name, keep)
}

// LookupAsOf joins each value with the row that its key had in a table at the value's event time: a temporal join. The
// row is nil if the key had none. The table needs a [Table.History].
//
// Each value waits in a state called name until the table's watermark has passed its time, so the result does not
// depend on which stream arrives first. Values keep their event times, but not their order. An idle table (see
// [IdleAfter]) follows the stream's watermark. A value is rejected as late if its time is before the start of the
// history, which an [AllowedLateness] downstream extends. The type of the values must have only exported fields.
func LookupAsOf[T any, K comparable, V, R any](
	s Stream[T], t Table[K, V], name string, key func(T) K, f func(v T, row *V) R,
) Stream[R] {
	l := newAsOf[T](t, "LookupAsOf", name, inputOf(s))
	if l == nil {
		return derive[R](s)
	}
	o := l.o
	table := t.rows
	keys := l.keys
	wire := l.wire
	if !s.timed {
		o.p.errorf("LookupAsOf %s: the stream has no event time; call EventTime on each source", name)
		return derive[R](s)
	}
	waiting := asof.InstallWait(o.e, o.rowsSchema(keys.Columns(), storedColumns[T]("row")))
	l.waitIn(waiting, s.sources, 0)
	o.add(plantext.Lookup{Verb: plantext.GoLookup, State: t.name, Options: "as of the event time"}.String())
	o.trail.state = t.name
	o.defineStates()
	o.stores(reflect.TypeFor[K]()).rows(reflect.TypeFor[T]()).rewrittenBy(func(r reshaping) plan.RewriteRow {
		return asof.RewriteWait(afterValues(1, rewriteCarried(r.values(storedValue))))
	})
	o.p.orderOf(o.e).Emits = roworder.Delayed
	o.p.report.appendOnly(name)
	o.p.report.dependsOnBatches(&name, lateByBatches)
	o.p.watch(new("lookup "+name), probe.Func2(&f))
	o.e.KeyColumns = t.moving.Schema.Key
	sendAsOf(s, o, table, keyEncoder(keys, watchedKey(o.p, new("lookup "+name), key)), wire)

	out := outputOf[R](o)
	out.timed = true
	out.trail.lateRows = lookupRule(table)
	out.n.nullKeys = separateNulls[K](o.e, plan.HasNull)
	stageOf(o.e, out, func(t *operatorTask, key, b []byte) error {
		b, isBehind := asof.CutBehind(b)
		at, b, err := value.DecodeBinary(b)
		if err != nil {
			return err
		}
		v, carried, err := readCarried(&t.rowsTask, wire, b)
		if err != nil {
			return err
		}
		found, err := l.find(&t.rc, key, at.Nanos())
		if err != nil || t.rc.err != nil {
			return err
		}
		var r R
		carried.mayBeLate = isBehind
		t.rc.from, t.rc.wire = carried.from, carried.wire
		if t.call(func() { r = f(v, found) }) {
			passOn(&t.rowsTask, r, carried)
		}
		t.rc.from, t.rc.wire = nil, nil
		return nil
	})
	return out
}

// lookupRule returns the lateRowsRule of an as-of lookup in a table.
func lookupRule(table *stateRows) lateRowsRule {
	versions := table.exchange.OwnState()
	extend := func(d time.Duration) { versions.AsOf.AllowedLateness = max(versions.AsOf.AllowedLateness, d) }
	return lateRowsRule{allow: extend, table: table.trail}
}

// asOf is a temporal join under construction.
type asOf[T any, K comparable, V any] struct {
	o     *operator
	table *stateRows
	keys  *value.Codec[K]
	rows  *value.Row[V]
	wire  *value.Wire[T]
}

// newAsOf starts the declaration of a temporal join. If that is invalid, it records an error that names function, and
// returns nil.
func newAsOf[T any, K comparable, V any](t Table[K, V], function, name string, in input) *asOf[T, K, V] {
	table := t.rows
	if table == nil {
		needsLatest(t.tableDef, function)
		return nil
	}
	o := newOperator(name, in, input{table.p, lookedUp(table.sources), table.trail, table.timed})
	o.p.inflows.hidden = true // the operator reads the table, which sends it no rows
	keys, errKeys := value.KeyOf[K]()
	rows, errRows := readerOf[V](t.tableDef)
	wire, errWire := value.WireOf[T]()
	switch err := cmp.Or(errKeys, errRows, errWire); {
	case err != nil:
		o.p.errorf("%s %s: %w", function, name, err)
	case table.updater != nil:
		o.p.errorf("%s %s: table %s keeps no earlier versions; send the updater's results to Latest, "+
			"and call History on that table", function, name, t.name)
	case table.history == 0:
		o.p.errorf("%s %s: table %s keeps no earlier versions; call History on it first", function, name, t.name)
	default:
		return &asOf[T, K, V]{o, table, keys, rows, wire}
	}
	return nil
}

// lookedUp returns stand-ins for the sources of a table, for the results of a lookup in it.
func lookedUp(sources []*sourceDef) (standIns []*sourceDef) {
	for _, s := range sources {
		standIns = append(standIns, &sourceDef{plan: s.plan, standsFor: s.declared()})
	}
	return standIns
}

// waitIn declares the state in which the values from the given sources wait for the table's watermark.
func (l *asOf[T, K, V]) waitIn(waiting *plan.State, sources []*sourceDef, retention time.Duration) {
	p := l.o.p
	waiting.AsOf = &plan.AsOf{Keep: retention, Step: l.o.name}
	p.timed[waiting] = l.table.sources
	for _, s := range sources {
		if s.plan.Time == nil {
			p.report.dependsOnBatches(&l.o.name,
				s.plan.ID+" has no event time, so the table neither follows it nor keeps versions for it (call EventTime)")
		}
		p.asOfReaders = append(p.asOfReaders, asOfReader{waiting, s}, asOfReader{l.table.exchange.OwnState(), s})
	}
}

// asOfReader is a source that is one of the readers of a state.
type asOfReader struct {
	state  *plan.State
	source *sourceDef
}

// linkAsOf completes plan.State.AsOf and LookedUp, given the index of each source in the plan.
func (p *Pipeline) linkAsOf(index map[*sourceDef]int) {
	for st, sources := range p.timed { // order: the states are independent of each other
		st.LookedUp = nil
		for _, s := range sources {
			if !slices.Contains(sources, s.declared()) {
				st.LookedUp = append(st.LookedUp, index[s.declared()])
			}
		}
		if st.AsOf != nil {
			st.AsOf = &plan.AsOf{Table: st.TimeSources, Keep: st.AsOf.Keep, AllowedLateness: st.AsOf.AllowedLateness, Step: st.AsOf.Step}
		}
	}
	for _, r := range p.asOfReaders {
		r.state.AsOf.AddReader(index[r.source.declared()], r.source.plan)
	}
}

// find returns the row that a key had at a time, or nil. If the state cannot be read, it fails the task.
func (l *asOf[T, K, V]) find(rc *rec, key []byte, at int64) (*V, error) {
	if l.o.e.NullKeys.MatchesNothing(key) {
		return nil, nil
	}
	e := l.table.exchange
	version, err := asof.VersionAt(rc.tc, e.OwnState().Schema.Name, e.IndexState().Schema.Name, key, at)
	rc.fail(err)
	if version == nil || err != nil {
		return nil, nil
	}
	found := new(V)
	return found, l.rows.DecodeInto(version, found)
}

// historyStart returns the earliest time whose versions are still kept.
func historyStart(rc *rec, table *stateRows) int64 {
	versions := table.exchange.OwnState()
	return rc.tc.Cutoffs.Of(versions.Schema.Name, versions.AsOf, rc.tc.Watermarks)
}

func beforeHistory(step string, at, oldest int64) plan.Rejected {
	cause := fmt.Sprintf("the event time is %s, and the table's history starts at %s", plan.TimeText(at), plan.TimeText(oldest))
	return plan.Rejected{Kind: plan.RejectLate, Step: step, Cause: cause, Remedy: remedy.BeforeHistory.Spell(inGo)}
}

// sendAsOf rejects the values whose version cannot be determined, and sends the others to an asof.Wait.
func sendAsOf[T any](s Stream[T], o *operator, table *stateRows, key encoder[T], wire *value.Wire[T]) {
	all := &plan.State{} // only its TimeSources are used
	o.p.timed[all] = slices.Clone(o.sources)
	attachExchange(s, o.index, func(b *builder) push[T] {
		carrier := &carrier[T]{wire: wire}
		var mark plan.Watermark // values before it can be late for the operators downstream
		var oldest int64        // the earliest time whose versions are still kept
		var keyBuf, row, delta []byte
		b.begin = append(b.begin, func(rc *rec) {
			mark = rc.tc.Watermark(all.TimeSources)
			oldest = historyStart(rc, table)
		})
		return func(rc *rec, v T) {
			if rc.time < oldest {
				rc.rejectWith(beforeHistory(o.name, rc.time, oldest))
				return
			}
			row = row[:0]
			if mark.Passed(rc.time) && rc.canBeLate() {
				row = asof.AppendBehind(row)
			}
			encoded := rc.try(b, o.name, func() (err error) {
				if keyBuf, err = key(rc, keyBuf[:0], v); err == nil {
					row, err = carrier.append(rc, value.AppendBinary(row, value.TimeOf(rc.time)), v)
				}
				return err
			})
			if !encoded {
				return
			}
			rc.tc.Keys.Row(o.index, keyBuf)
			delta = plan.Change{Row: row}.Append(delta[:0])
			if err := rc.tc.Out[o.index].Add(keyBuf, delta); err != nil {
				rc.fail(tooLarge(o.name, err))
			}
		}
	})
}
