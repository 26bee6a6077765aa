package accum

import (
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// distinctList counts a group's entries, and lists each once.
type distinctList struct {
	aggfunc.Call
	entries opstate.Map
	listed  []value.Value
	ceiling int64 // the most memory that the list may take
	buf     []byte
}

func newDistinctList(c aggfunc.Call) Retracting {
	return &distinctList{Call: c, entries: opstate.Map{Counted: true}}
}

func (a *distinctList) Load(x *index.Index, id int, b []byte) error {
	a.entries.Open(x, id, b)
	a.ceiling = x.Ceiling()
	return nil
}

func (a *distinctList) Add(entry, _ value.Value, retract bool) error {
	if !entry.IsNull() {
		a.entries.Add(entry.Bytes(), weightOf(retract))
	}
	return nil
}

func (a *distinctList) Result(dst []byte) ([]byte, error) {
	a.listed = a.listed[:0]
	memory := held{ceiling: a.ceiling}
	for e := range a.entries.All() {
		if err := memory.add(a.Call, len(e.Key)); err != nil {
			return dst, err
		}
		a.listed = append(a.listed, value.BytesOf(e.Key))
	}
	return aggcell.AppendCollect(dst, a.listed), nil
}

func (a *distinctList) Save() []byte {
	a.buf = a.entries.Save(a.buf[:0])
	return a.buf
}

func (a *distinctList) Clear() { a.entries.Clear() }
