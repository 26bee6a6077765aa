package replay

import (
	"context"
	"iter"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/txstate"
)

// orderedFile is what the ledger has said about a file so far.
type orderedFile struct {
	*emitter.Survey
	hasJoined, isBegun bool
	isBegunInOrder     bool      // the run that began it applied the files in order
	joined             time.Time // zero if that was before the ledger
	begunBeforeJoin    int       // how many files had been begun when it joined

	// These fields describe its latest range.
	end           batch.Position
	hadBytesAfter bool // see fileReader
	begunAtEnd    int  // how many files had been begun by then
}

// fileReader tells what follows a position in a file. file.Emitter implements it.
type fileReader interface {
	// HadBytesAfter reports whether at least a part of a record followed when the position's batch was planned.
	HadBytesAfter(batch.Position) bool
	// HasRecordAfter reports whether a whole record may follow now.
	HasRecordAfter(context.Context, batch.Position) bool
}

// fileHistory has the batches of a fill.
type fileHistory struct {
	entries    iter.Seq2[txstate.Entry, error]
	synthetic  batch.Txid                // the last batch that is not from the ledger
	wasOrdered func(*txstate.Entry) bool // whether the run that planned a batch applied the files in order
}

// checkFileOrder looks for a file that has gone before waiting records which it should follow. A file that has
// arrived later, or has been appended to, is in order, because a run applies it on arrival too.
func checkFileOrder(ctx context.Context, reader fileReader, all []emitter.Survey, history fileHistory) (isSettled bool, _ error) {
	if len(all) < 2 {
		return true, nil
	}
	files := map[batch.Partition]*orderedFile{}
	for i := range all {
		files[all[i].Partition] = &orderedFile{Survey: &all[i]}
	}
	var order fileOrder
	for e, err := range history.entries {
		if err != nil {
			return false, err
		}
		for _, p := range e.Joined {
			if f := files[p.Partition]; f != nil {
				f.hasJoined = true
				f.begunBeforeJoin = len(order.begun)
				if e.Txid > history.synthetic {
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
				if err := order.check(f); err != nil {
					return false, err
				}
				if !f.isBegun {
					order.begin(f, history.wasOrdered(&e))
				}
				f.end = g.Position()
				f.hadBytesAfter = reader.HadBytesAfter(f.end)
				f.begunAtEnd = len(order.begun)
			}
		}
	}
	isSettled = true
	for i := range all { // the unread records follow the fill
		f := files[all[i].Partition]
		if f == nil || f.Modified.IsZero() {
			continue
		}
		isUnread := f.hasJoined && !f.isBegun
		if isUnread {
			isSettled = false
		}
		if !isUnread && !f.hadBytesAfter {
			continue
		}
		if err := order.check(f); err != nil && (isUnread || reader.HasRecordAfter(ctx, f.end)) {
			return false, err
		}
	}
	return isSettled, nil
}

// fileOrder lists files by their first ranges.
type fileOrder struct {
	begun       []*orderedFile
	highestTurn int // the highest among them
}

// begin adds a file at its first range.
func (o *fileOrder) begin(f *orderedFile, isInOrder bool) {
	f.isBegun = true
	f.isBegunInOrder = isInOrder
	o.begun = append(o.begun, f)
	o.highestTurn = max(o.highestTurn, f.Turn)
}

// check returns a *misorderError if the next records of f have been overtaken while they waited. The ledger shows that if
// f has not been begun, or if a concurrent read has begun a later file in the middle of f. An ordered run does that only
// for an incomplete line, or for records that were appended after it had found the later file. In all other cases, the
// file's time decides.
func (o *fileOrder) check(f *orderedFile) error {
	if f.Turn >= o.highestTurn {
		return nil
	}
	for i := f.begunBeforeJoin; i < len(o.begun); i++ {
		other := o.begun[i]
		isBegunInMiddle := f.hadBytesAfter && i >= f.begunAtEnd
		hasWaited := !f.isBegun || isBegunInMiddle && !other.isBegunInOrder || f.Modified.Before(other.joined)
		if other.Turn > f.Turn && hasWaited {
			return &misorderError{later: other.Partition, earlier: f.Partition, areFiles: true}
		}
	}
	return nil
}
