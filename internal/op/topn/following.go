package topn

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// following ranks the updates of windows, and emits each change unless the window is incomplete. When the window closes, it
// emits the results of the key as Final, and forgets the key.
type following struct {
	plan.HoldsNothing
	ranking         ranking
	after, lateness time.Duration
	val, out        []byte
}

// Key implements plan.Operator.
func (o *following) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	end, old, err := openKey(key, old, o.after)
	if err != nil {
		return nil, false, err
	}
	emit := c.Emit
	defer func() { c.Emit = emit }()
	if end <= c.Cutoff {
		c.Emit = discard
	}
	rows, keep, err := o.ranking.Key(c, key, old, nil)
	if err != nil || !keep {
		return nil, false, err
	}
	if closes := opstate.Plus(end, int64(o.lateness)); closes > c.Now {
		o.val = append(enc.AppendVarint(o.val[:0], closes), rows...)
		return o.val, true, nil
	}
	c.Emit = func(result []byte) error {
		r, err := ReadRanked(result)
		if err != nil {
			return err
		}
		r.Final = true
		o.out = r.append(o.out[:0])
		return emit(o.out)
	}
	err = o.ranking.Results(c, key, rows)
	o.ranking.forget()
	return nil, false, err
}

// Wake implements plan.Operator.
func (*following) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// DescribeRetention implements plan.RetentionDescriber.
func (*following) DescribeRetention() (waiting, output string) { return "until its window closes", "" }
