package replica

import (
	"context"
	"errors"
	"sort"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// count is a delta of the exchange that adds up the changes of equal rows, in a table without a key. Its key is the
// row's hash.
type count struct {
	truncated uint64 // the turn of the last truncate before it in the batch, or 0
	turn      uint64
	added     int64
	unfit     bool // a declared type refuses the row, so it may have been skipped
	row       []byte
}

func (c count) append(dst []byte) []byte {
	dst = enc.AppendUvarint(enc.AppendUvarint(dst, c.truncated), c.turn)
	dst = enc.AppendBool(enc.AppendVarint(dst, c.added), c.unfit)
	return append(dst, c.row...)
}

func readCount(b []byte) count {
	r := enc.NewReader(b)
	return count{truncated: r.Uvarint(), turn: r.Uvarint(), added: r.Varint(), unfit: r.Bool(), row: r.Rest()}
}

// mergeCounts is a plan.MergeFunc.
func mergeCounts(dst, a, b []byte) ([]byte, error) {
	earlier, later := readCount(a), readCount(b)
	if earlier.truncated == later.truncated {
		later.added += earlier.added
	}
	return later.append(dst), nil
}

// counter is the stage after that exchange. It sets and removes the copies of a row, which are numbered from 1.
type counter struct {
	sender
	table *Table
	tc    *plan.TaskContext
	key   []byte
}

// Begin implements plan.StageTask.
func (s *counter) Begin(tc *plan.TaskContext) error {
	s.tc = tc
	return nil
}

// End implements plan.StageTask.
func (*counter) End() error { return nil }

// Row implements plan.StageTask.
func (s *counter) Row(id, merged []byte) (err error) {
	c := readCount(merged)
	var had int64
	if c.truncated == 0 && c.added != 0 {
		had, err = s.copies(id)
	}
	if had+c.added < 0 && err == nil && !c.unfit {
		err = s.rejectUnknown()
	}
	has, d := max(had+c.added, 0), delta{kindSet, c.turn, c.row}
	if has < had {
		d = delta{kind: kindRemove, turn: c.turn}
	}
	for n := min(had, has) + 1; n <= max(had, has) && err == nil; n++ {
		err = s.send(s.tc.Out[s.table.Slot], s.keyOf(id, n), d)
	}
	return err
}

// rejectUnknown applies the policy for bad records to the removal of a row that the table does not have.
func (s *counter) rejectUnknown() error {
	const cause = "the database has deleted or updated a row that the table does not have"
	step := "table " + s.table.Name
	if s.tc.Policy(plan.RejectBad, step) == plan.Stop {
		return phrase.NewError(batch.Permanent, batch.CodeBadRecord, step, errors.New(cause), copyAgain)
	}
	row := plan.Rejected{Kind: plan.RejectBad, Step: step, Cause: cause, Remedy: copyAgain.Spell(s.tc.Speller)}
	s.tc.Rejected = append(s.tc.Rejected, row)
	return s.tc.CheckRejected()
}

func (s *counter) keyOf(id []byte, n int64) []byte {
	s.key = value.AppendKeyInt(append(s.key[:0], id...), n)
	return s.key
}

// copies returns how often the table has a row, with a logarithmic number of reads.
func (s *counter) copies(id []byte) (_ int64, err error) {
	rows := s.tc.State(s.table.Name)
	lacks := func(n int) bool {
		if err != nil {
			return true
		}
		var has bool
		_, has, err = rows.Get(context.Background(), s.keyOf(id, int64(n)))
		return !has
	}
	absent := 1
	for !lacks(absent) {
		absent *= 2
	}
	present := absent / 2
	present += sort.Search(absent-present-1, func(i int) bool { return lacks(present + i + 1) })
	return int64(present), err
}
