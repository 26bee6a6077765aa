package over

import (
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// The conversion of a store builds the values of keys through these methods.

// RestoredHeader has the fields of the header of a Timed's value.
type RestoredHeader struct {
	Wake, Latest                    int64
	Arrived, Emitted, First, Oldest uint64
}

// Restore returns the value of a key, and writes its other rows to the index.
func (o *Timed) Restore(x *index.Index, h RestoredHeader, waiting, past opstate.Entries, fill accum.Fill) ([]byte, error) {
	o.head = timeOverHeader{wake: h.Wake, latest: h.Latest, arrived: h.Arrived, emitted: h.Emitted, first: h.First, oldest: h.Oldest}
	o.waiting.Restore(x, 0, waiting)
	o.past.Restore(x, 1, past)
	if err := o.values.restore(fill); err != nil {
		return nil, err
	}
	return o.save(), nil
}

// Restore returns the value of a key, and writes its other rows to the index. It calls fill only if the frame is
// cumulative.
func (o *Ordered) Restore(x *index.Index, rows opstate.Entries, fill accum.Fill) ([]byte, error) {
	o.rows.Restore(x, 0, rows)
	if o.values.Cumulative() {
		if err := o.values.restore(fill); err != nil {
			return nil, err
		}
	}
	return o.save(), nil
}

func (v *frameValues) restore(fill accum.Fill) error {
	for i, a := range v.accumulators {
		if a == nil {
			continue
		}
		if err := fill(a, v.Functions[i], ownMaps+i); err != nil {
			return err
		}
	}
	return nil
}

// Calls implements accum.Accumulating.
func (o *Timed) Calls() []aggfunc.Call { return o.values.Functions }

// Calls implements accum.Accumulating.
func (o *Ordered) Calls() []aggfunc.Call { return o.values.Functions }
