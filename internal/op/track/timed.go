package track

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// timed is the operator for any conditions and values that read the clock. Each key is one row, whose timer is the next
// change of an outcome.
type timed struct {
	plan.HoldsNothing
	emitter
	tests  []*sqlfunc.Forecast
	shared []sharedValue // for each test
	width  int           // the number of cells in a row

	cells              [][]byte
	row, outcomes, val []byte
}

// timedRow is the value of a key.
type timedRow struct {
	copies
	wake     int64
	outcomes []byte
}

func newTimed(s Settings, shared []sharedValue) *timed {
	o := &timed{emitter: emitter{Settings: s}, shared: shared}
	for i, test := range s.Tests {
		f := sqlfunc.NewForecast(test)
		f.KeepsCodes = s.KeepsCodes
		f.Args = make([]sqlfunc.Result, s.Arguments[i])
		o.tests = append(o.tests, f)
		o.width += s.Arguments[i]
	}
	return o
}

func readTimedRow(val []byte) (t timedRow, _ error) {
	r := enc.NewReader(val)
	t.wake = r.Varint()
	t.n = r.Varint()
	t.first = 1
	t.outcomes = r.Bytes()
	t.row = r.Bytes()
	if err := r.Done(); err != nil {
		return t, opstate.Corrupt(err)
	}
	return t, nil
}

func (t *timedRow) append(dst []byte) []byte {
	dst = enc.AppendVarint(enc.AppendVarint(dst, t.wake), t.n)
	return enc.AppendBytes(enc.AppendBytes(dst, t.outcomes), t.row)
}

// Key implements plan.Operator.
func (o *timed) Key(c *plan.KeyContext, _, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	o.c = c
	was := timedRow{copies: copies{first: 1}}
	if old != nil {
		if was, err = readTimedRow(old); err != nil {
			return nil, false, err
		}
	}
	is := was
	for change := range c.Changes.All() {
		o.row = append(o.row[:0], change.Row...)
		is.row, is.n = o.row, is.n+change.Count()
	}
	if is.n < 0 {
		return nil, false, index.ErrNotInserted
	}
	if is.n > 0 && (old == nil || was.wake <= c.Now) {
		hopeless, err := o.evaluate(&is)
		if err != nil {
			return nil, false, err
		}
		if hopeless && o.Forgets {
			return nil, false, o.remove(was.copies, was.outcomes)
		}
	}
	settled := o.Forgets && is.wake == sqlfunc.Never
	if settled && old == nil {
		is.first = o.unusedNumber()
	}
	if err := o.emitChanges(was, is); err != nil {
		return nil, false, err
	}
	if settled {
		return nil, false, o.announce(Final, is.copies)
	}
	o.val = is.append(o.val[:0])
	return o.val, is.n > 0, nil
}

// evaluate sets the outcomes and the timer of a row. hopeless says that a required test can never hold for it.
func (o *timed) evaluate(t *timedRow) (hopeless bool, err error) {
	if o.cells, err = readCells(o.cells, t.row, o.width); err != nil {
		return false, opstate.Corrupt(err)
	}
	cells := o.cells
	t.wake, o.outcomes = sqlfunc.Never, o.outcomes[:0]
	for n, f := range o.tests {
		for i := range f.Args {
			if f.Args[i], err = decodeCell(cells[i]); err != nil {
				return false, opstate.Corrupt(err)
			}
		}
		cells = cells[len(f.Args):]
		isCondition := o.Tests[n].Type.Kind == vec.Bool
		var l lasting
		if isCondition || len(f.Args) > 0 {
			l = foresee(f, o.c.Now)
		} else {
			l = o.shared[n].at(f, o.c.Now)
		}
		present, change := l.result, l.until
		o.outcomes = appendOutcome(o.outcomes, present)
		if o.Forgets && isCondition && change != sqlfunc.Never && present.Failure == "" && change > f.LastValid(o.c.Now) {
			change = sqlfunc.Never // the row is not kept only for an overflow of the clock
		}
		t.wake = min(t.wake, change)
		hopeless = hopeless || n < o.Required && change == sqlfunc.Never && rejects(present)
	}
	t.outcomes = o.outcomes
	return hopeless, nil
}

func (o *timed) emitChanges(was, is timedRow) error {
	kept := min(was.n, is.n)
	further := is.first + uint64(kept)
	if err := o.remove(copies{is.row, further, was.n - kept}, was.outcomes); err != nil {
		return err
	}
	if !bytes.Equal(was.outcomes, is.outcomes) {
		if err := o.replace(copies{is.row, is.first, kept}, was.outcomes, is.outcomes); err != nil {
			return err
		}
	}
	return o.insert(copies{is.row, further, is.n - kept}, is.outcomes)
}

// Wake implements plan.Operator.
func (*timed) Wake(val []byte) int64 { return wakeOf(val) }

// Results implements plan.Enumerating. It lacks the rows that have been forgotten.
func (o *timed) Results(c *plan.KeyContext, _, val []byte) error {
	t, err := readTimedRow(val)
	if err != nil {
		return err
	}
	o.c = c
	return o.insert(t.copies, t.outcomes)
}
