package join

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// SharedIndex stores the rows of a table by a key, for the joins that have them as a SharedSide. It emits nothing.
//
// A row is the result of AppendSharedHead, followed by at least one field.
type SharedIndex struct {
	plan.HoldsNothing
	// Retired has the bits that stored masks may have, although their retractions no longer do.
	Retired uint64
	// NullsDistinct leaves out the keys that have a null.
	NullsDistinct bool

	masks []uint64 // the masks of the current key's stored rows; only with Retired
	row   []byte
}

// InstallSharedIndex makes e the exchange of an index with the settings of op.
func InstallSharedIndex(e *plan.Exchange, rows state.Schema, op SharedIndex) {
	opstate.Install(e, rows, plan.Consolidated, func() plan.Operator { return new(op) })
	e.Process().IndexOnly = true
}

// AppendRowID appends what distinguishes a table's row from the others that have the same key in a join. That is its
// primary key, without the bytes that both keys begin with.
func AppendRowID(dst, joinKey, primaryKey []byte) []byte {
	common := 0
	for common < min(len(joinKey), len(primaryKey)) && joinKey[common] == primaryKey[common] {
		common++
	}
	return append(binary.AppendUvarint(dst, uint64(common)), primaryKey[common:]...)
}

// AppendSharedHead appends what precedes the fields of a SharedIndex's row. mask has the bit of each join that takes the
// row, and id is the result of AppendRowID.
func AppendSharedHead(dst []byte, mask uint64, id []byte) []byte {
	return enc.AppendBytes(enc.AppendUvarint(dst, mask), id)
}

// Key implements plan.Operator. Retractions come first, because both versions of a row may have the same stored key.
func (o *SharedIndex) Key(c *plan.KeyContext, key, _ []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if o.NullsDistinct && plan.HasNull(key) {
		return nil, false, nil
	}
	rows := c.Index.Part(0)
	o.masks = o.masks[:0]
	for _, retracting := range [...]bool{true, false} {
		for change := range c.Changes.All() {
			if change.Retracts() != retracting {
				continue
			}
			r := enc.NewReader(change.Row)
			mask := r.Uvarint()
			id := r.Bytes()
			switch {
			case r.Err() != nil:
				return nil, false, r.Err()
			case retracting:
				o.retract(rows, mask, id)
			default:
				rows.Set(o.storedRow(mask, id), r.Rest())
			}
		}
	}
	return nil, false, nil
}

func (o *SharedIndex) storedRow(mask uint64, id []byte) []byte {
	o.row = append(binary.AppendUvarint(o.row[:0], mask), id...)
	return o.row
}

// retract deletes a row, whichever retired bits it was stored with.
func (o *SharedIndex) retract(rows *index.Rows, mask uint64, id []byte) {
	if o.Retired == 0 {
		rows.Delete(o.storedRow(mask, id))
		return
	}
	if len(o.masks) == 0 {
		o.loadMasks(rows)
	}
	for _, stored := range o.masks {
		if stored&^o.Retired == mask&^o.Retired {
			rows.Delete(o.storedRow(stored, id))
		}
	}
}

// loadMasks lists the distinct masks of the current key.
func (o *SharedIndex) loadMasks(rows *index.Rows) {
	isNew := func(mask uint64) bool { return len(o.masks) == 0 || mask != o.masks[len(o.masks)-1] }
	scanMasked(rows, isNew, func(mask uint64, _, _ []byte) bool {
		o.masks = append(o.masks, mask)
		return true
	})
}

// maxStepped is how many unwanted rows in succession a scan steps over, before it seeks the next mask.
const maxStepped = 8

// scanMasked yields the rows of a key whose masks are wanted. Rows are ordered by mask, so its cost does not grow with the
// number of the others.
func scanMasked(rows *index.Rows, wanted func(mask uint64) bool, yield func(mask uint64, id, fields []byte) bool) {
	var from []byte
	for seeks := true; seeks; {
		seeks = false
		stepped := 0
		for row, fields := range rows.Scan(nil, from) {
			r := enc.NewReader(row)
			mask := r.Uvarint()
			if r.Err() != nil {
				rows.Index().Fail(opstate.Corrupt(r.Err()))
				return
			}
			if wanted(mask) {
				if !yield(mask, r.Rest(), fields) {
					return
				}
				stepped = 0
				continue
			}
			stepped++
			if stepped == maxStepped {
				from = enc.PrefixEnd(binary.AppendUvarint(nil, mask))
				seeks = true
				break
			}
		}
	}
}

// Wake implements plan.Operator.
func (*SharedIndex) Wake([]byte) int64 { return plan.NoWake }

// DescribeRetention implements plan.RetentionDescriber.
func (*SharedIndex) DescribeRetention() (waiting, output string) {
	return "the rows of a table that its joins take, until they are retracted", ""
}

// Grows implements plan.Growing.
func (*SharedIndex) Grows(bool) string { return updating.GrowsWithRows }
