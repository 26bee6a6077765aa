package engine

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// PureFunctions is a [PipelineOption]. It declares that the functions which take the rows of an [Updating] stream, such
// as those of [MapRows], keys, measures and orders, always return the same result for the same row. Operators then compute
// a retraction from the old upstream row, and do not store their inputs, which saves time and space.
//
// An operator still stores its input after [ProcessRows], [LookupRows], [Dedup], [OverRows] or windows, and if it has a
// TTL or windows itself. So do [Changes], [Upserts] and [UpsertTo], and an operator whose store already has that copy.
//
// The engine cannot see that a function has changed. After such a change, give its step a new [Updating.Version], and
// rebuild the operators downstream of it. Otherwise they retract rows that they never received, which stops the run or
// gives wrong results.
func PureFunctions(p *Pipeline) { p.pure = true }

// oldRows is the counterpart of a node for retracted rows. With PureFunctions, an operator need not keep a copy of its
// input. Instead, each old upstream row passes through the same functions again, and reaches the operator as a
// retraction. All tasks share the functions in takers.
type oldRows[T any] struct {
	takers []func(rc *rec, row T)
}

func (o *oldRows[T]) push(rc *rec, row T) {
	for _, take := range o.takers {
		take(rc, row)
	}
}

// withOld returns u with old as the source of its retracted rows. old is nil if they cannot be computed, and is ignored
// without PureFunctions.
func (u Updating[T]) withOld(old *oldRows[T]) Updating[T] {
	if u.s.p.pure {
		u.old = old
	}
	return u
}

// succeeds calls a user's function on an old row, and reports whether it returned. A pure function that panics now also
// panicked when the row was new, so the row was rejected and there is nothing to retract.
func succeeds(f func()) (ok bool) {
	defer func() { ok = recover() == nil }()
	f()
	return true
}

// mapOld applies f to the old rows of from, and drops those for which f returns false. It returns nil if from is nil.
func mapOld[T, U any](from *oldRows[T], f func(T) (U, bool)) *oldRows[U] {
	if from == nil {
		return nil
	}
	out := new(oldRows[U])
	from.takers = append(from.takers, func(rc *rec, row T) {
		var result U
		var kept bool
		if succeeds(func() { result, kept = f(row) }) && kept {
			out.push(rc, result)
		}
	})
	return out
}

// flatMapOld is mapOld for a function that makes any number of rows.
func flatMapOld[T, U any](from *oldRows[T], f func(T) []U) *oldRows[U] {
	lists := mapOld(from, func(row T) ([]U, bool) { return f(row), true })
	if lists == nil {
		return nil
	}
	out := new(oldRows[U])
	lists.takers = append(lists.takers, func(rc *rec, rows []U) {
		for _, row := range rows {
			out.push(rc, row)
		}
	})
	return out
}

// mergeOld returns the old rows of all streams, or nil if those of one cannot be computed.
func mergeOld[T any](all []Updating[T]) *oldRows[T] {
	out := new(oldRows[T])
	for _, u := range all {
		if u.old != nil {
			u.old.takers = append(u.old.takers, out.push)
		} else if len(u.producers) > 0 {
			return nil
		}
	}
	return out
}

// sendOld sends the old rows of u to an operator as retractions, unless the operator keeps a copy of its input in the
// running plan.
func sendOld[T any](u Updating[T], o *operator, key, row encoder[T]) {
	if u.old == nil {
		if len(u.producers) > 0 {
			o.readsBatches = true
			o.keepCopy("a step before it depends on more than the row, or does not emit its old rows")
		}
		return
	}
	u.old.takers = append(u.old.takers, func(rc *rec, old T) {
		if o.retractor == nil || rc.copies(o.retractor) {
			return
		}
		var err error
		b := &rc.retraction
		encoded := succeeds(func() {
			if b.key, err = key(rc, b.key[:0], old); err == nil {
				b.row, err = row(rc, b.row[:0], old)
			}
		})
		if !encoded || err != nil {
			return
		}
		b.delta = plan.Change{Row: b.row, Weight: -1}.Append(b.delta[:0])
		if err := rc.tc.Out[o.index].Add(b.key, b.delta); err != nil {
			rc.fail(tooLarge(o.name, err))
		}
		sent := plan.SentRows{To: o.index, Retractions: 1}
		if rc.retracts { // the runtime counts the Rows of such a task as retractions
			sent = plan.SentRows{To: o.index, Rows: 1}
		}
		rc.tc.Rows.Add(sent)
	})
}

// needsCopy is keepCopy for an operator whose states depend on when its rows arrived.
func (o *operator) needsCopy(reason string) {
	o.dependsOnArrival = true
	o.keepCopy(reason)
}

// keepCopy makes the operator keep a copy of its input, and records the first reason. It does nothing if the input is
// append-only.
func (o *operator) keepCopy(reason string) {
	if r := o.retractor; r != nil && r.needed == "" {
		r.needed = reason
	}
}

// recomputing records, for one task, which operators keep no copy of their input in the running plan.
type recomputing struct {
	uncopied []bool     // by the index of a retractor's exchange; nil if every operator keeps its copy
	scope    *fillScope // nil outside a fill
}

func (r *recomputing) setScope(s *fillScope) { *r = recomputing{uncopied: s.uncopied, scope: s} }

func (r *recomputing) setUncopied(uncopied []bool) { r.uncopied = uncopied }

// copies reports whether an operator keeps its copy.
func (r *recomputing) copies(of *retractor) bool { return r.uncopied == nil || !r.uncopied[of.index] }

// oldRowFunc handles a result that a batch replaces or deletes. It returns an error if the row is malformed.
type oldRowFunc func(rc *rec, key, row []byte) error

// emitsOld registers f for the results of e that a batch replaces or deletes. f is called only if an operator
// downstream keeps no copy of its input.
func (p *Pipeline) emitsOld(e *plan.Exchange, f oldRowFunc) {
	if p.oldRows == nil {
		p.oldRows = map[*plan.Exchange][]oldRowFunc{}
	}
	p.oldRows[e] = append(p.oldRows[e], f)
}

// retractTask is a task of plan.Exchange.Retract.
type retractTask struct {
	name   string
	takers []oldRowFunc
	rc     rec
}

func (t *retractTask) Begin(tc *plan.TaskContext) error {
	t.rc.tc, t.rc.err = tc, nil
	return nil
}

func (t *retractTask) Row(key, row []byte) error {
	for _, take := range t.takers {
		if err := take(&t.rc, key, row); err != nil {
			return internalError(t.name, key, err)
		}
	}
	return t.rc.err
}

func (*retractTask) End() error { return nil }

// compiler returns the plan.Compiler of the pipeline. In base, all operators have copies and expireByRows has not been applied.
func (p *Pipeline) compiler(base *plan.Plan) plan.Compiler {
	return func(c plan.Choices) (*plan.Plan, error) {
		return p.withKeptTypes(expireByRows(p.withCopies(base, c.Copies)), c.KeptDefaults), nil
	}
}

// withCopies returns the plan in which an operator keeps a copy of its input only if it needs one or copies names it.
func (p *Pipeline) withCopies(base *plan.Plan, copies []string) *plan.Plan {
	var all []plan.Copy
	uncopied, retracting := make([]bool, len(base.Exchanges)), map[*plan.Exchange]bool{}
	for _, r := range p.retractors {
		c := plan.Copy{Schema: base.Exchanges[r.index].OwnState().Schema, Needed: r.needed}
		if own := r.of.e.OwnState(); own != nil {
			c.Owner = own.Schema.Name
		}
		c.Kept = c.Needed != "" || slices.Contains(copies, c.Schema.Name)
		for _, from := range r.producers {
			c.Producers = append(c.Producers, from.name)
			if !c.Kept {
				retracting[base.Exchanges[from.id-1]] = true
			}
		}
		all = append(all, c)
		uncopied[r.index] = !c.Kept
	}
	exchanges := slices.Clone(base.Exchanges)
	for i, old := range base.Exchanges {
		if !p.pure {
			break
		}
		e := new(*old)
		exchanges[i] = e
		switch {
		case uncopied[i]: // the exchange receives nothing, but stays so that the indexes do not change
			e.Kind = new(plan.Shuffle)
		case retracting[old]:
			e.Next = func() plan.StageTask {
				t := old.Next()
				t.(interface{ setUncopied([]bool) }).setUncopied(uncopied)
				return t
			}
			if takers := p.oldRows[old]; takers != nil {
				e.Retract = func() plan.StageTask {
					return &retractTask{name: e.Name, takers: takers, rc: rec{recomputing: recomputing{uncopied: uncopied}, retracts: true}}
				}
			}
		}
	}
	pl := base.WithExchanges(exchanges)
	pl.Copies = all
	return pl
}
