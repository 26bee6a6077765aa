package accum

import (
	"math"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// sequence serves the functions that return the first, the last or all values of a group. An entry is the position of a
// row, followed by its value. Rows with the same position are in the order of their values.
type sequence struct {
	aggfunc.Call
	limit     int // how many values the result has at most
	backwards bool
	entries   opstate.Map
	values    []value.Value
	ceiling   int64 // the most memory that the values may take
	buf       []byte
}

func newSequence(c aggfunc.Call) Retracting {
	a := &sequence{Call: c, limit: 1, backwards: c.Func == aggfunc.Last || c.Func == aggfunc.LastN}
	if c.Param != "" {
		a.limit, _ = strconv.Atoi(c.Param) // aggfunc.Constant.Check has written it
	}
	a.entries = opstate.Map{Order: opstate.ByValues{a.backwards, a.backwards}, Counted: true, Keep: a.limit}
	if c.Func == aggfunc.Collect || c.Func == aggfunc.CollectBy {
		a.limit = math.MaxInt
	}
	return a
}

func (a *sequence) Load(x *index.Index, id int, b []byte) error {
	a.entries.Open(x, id, b)
	a.ceiling = x.Ceiling()
	return nil
}

func (a *sequence) Add(x, position value.Value, retract bool) error {
	if !position.IsNull() && (!x.IsNull() || a.Func == aggfunc.CollectBy) {
		a.buf = value.AppendBinary(value.AppendBinary(a.buf[:0], position), x)
		a.entries.Add(a.buf, weightOf(retract))
	}
	return nil
}

func (a *sequence) Result(dst []byte) ([]byte, error) {
	if err := a.read(); err != nil {
		return dst, err
	}
	switch a.Func {
	case aggfunc.First:
		return aggcell.AppendFirst(dst, append(a.values, value.Value{})[0]), nil
	case aggfunc.Last:
		return aggcell.AppendLast(dst, append(a.values, value.Value{})[0]), nil
	case aggfunc.FirstN, aggfunc.LastN:
		rows := make([][2]value.Value, len(a.values))
		for i, v := range a.values {
			rows[i][0] = v
		}
		return appendFed(dst, a.Call, rows...)
	}
	return aggcell.AppendCollect(dst, a.values), nil
}

// read fills a.values with the values of the result, in the order of their positions.
func (a *sequence) read() error {
	a.values = a.values[:0]
	a.entries.Front() // so that the next result need not read the index
	memory := held{ceiling: a.ceiling}
	for e := range a.entries.All() {
		x, rest, err := value.ViewBinary(e.Key)
		if err == nil {
			x, _, err = value.ViewBinary(rest)
		}
		if err != nil {
			return err
		}
		for range min(e.Count, int64(a.limit-len(a.values))) {
			if err := memory.add(a.Call, len(e.Key)); err != nil {
				return err
			}
			a.values = append(a.values, x)
		}
		if len(a.values) == a.limit {
			break
		}
	}
	if a.backwards {
		slices.Reverse(a.values)
	}
	return nil
}

func (a *sequence) Save() []byte {
	a.buf = a.entries.Save(a.buf[:0])
	return a.buf
}

func (a *sequence) Clear() { a.entries.Clear() }
