package replay

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// orderedFile is what the ledger has said about a file so far.
type orderedFile struct {
	*emitter.Survey
	hasJoined, isBegun bool
	joined             time.Time // zero if that was before the ledger
	begunBeforeJoin    int       // how many files had been begun when it joined
}

// checkFileOrder looks for a file that has gone before waiting records which it should follow. A file that has
// arrived later, or has been appended to, is in order, because a run applies it on arrival too.
func (r *run) checkFileOrder(ctx context.Context, all []emitter.Survey) (isSettled bool, _ error) {
	if len(all) < 2 || all[0].AnyOrder {
		return true, nil
	}
	files := map[batch.Partition]*orderedFile{}
	for i := range all {
		files[all[i].Partition] = &orderedFile{Survey: &all[i]}
	}
	var synthetic batch.Txid
	if r.input != nil {
		synthetic = batch.Txid(r.input.batches())
	}
	var order fileOrder
	for e, err := range r.filledEntries(ctx) {
		if err != nil {
			return false, err
		}
		for _, p := range e.Joined {
			if f := files[p.Partition]; f != nil {
				f.hasJoined = true
				f.begunBeforeJoin = len(order.begun)
				if e.Txid > synthetic {
					f.joined = e.Time
				}
			}
		}
		for _, g := range e.Ranges {
			switch f := files[g.Partition]; {
			case f == nil:
			case e.Reset: // the user has chosen when it is read
				delete(files, g.Partition)
			default:
				if err := order.apply(f); err != nil {
					return false, err
				}
			}
		}
	}
	isSettled = true
	for i := range all { // the unread files follow the fill
		if f := files[all[i].Partition]; f != nil && f.hasJoined && !f.isBegun && !f.Modified.IsZero() {
			isSettled = false
			if err := order.check(f); err != nil {
				return false, err
			}
		}
	}
	return isSettled, nil
}

// fileOrder lists files by their first ranges.
type fileOrder struct {
	begun       []*orderedFile
	highestTurn int // the highest among them
}

// apply takes the next range, which is of f.
func (o *fileOrder) apply(f *orderedFile) error {
	err := o.check(f)
	if !f.isBegun {
		f.isBegun = true
		o.begun = append(o.begun, f)
		o.highestTurn = max(o.highestTurn, f.Turn)
	}
	return err
}

// check returns a *misorderError if the next records of f have been overtaken while they waited.
func (o *fileOrder) check(f *orderedFile) error {
	if f.Turn >= o.highestTurn {
		return nil
	}
	for _, other := range o.begun[f.begunBeforeJoin:] {
		hasWaited := !f.isBegun || f.Modified.Before(other.joined)
		if other.Turn > f.Turn && hasWaited {
			return &misorderError{later: other.Partition, earlier: f.Partition, areFiles: true}
		}
	}
	return nil
}
