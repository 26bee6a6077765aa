package asof

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// A record is overtaken if a later record of its key has already arrived from another partition: see package stamps. It
// is still a version, but it neither becomes the current row nor changes the versions that were written after it.

// overtakenMark follows the time in the delta of such a record. It differs from the first byte of a delta of plan.Table.
const overtakenMark = 2

// AppendOvertaken appends a delta of History, marked as overtaken.
func AppendOvertaken(dst, delta []byte) []byte {
	_, n := binary.Varint(delta)
	dst = append(dst, delta[:n]...)
	dst = append(dst, overtakenMark)
	return append(dst, delta[n:]...)
}

// addOvertaken adds the version of an overtaken record. delta is empty for a tombstone.
func (o *History) addOvertaken(at int64, delta []byte) {
	before, exists := versionAt(&o.versions, at)
	switch {
	case exists && timeOf(before) == at: // of the versions with one time, the last one counts
	case len(delta) > 0:
		o.versions.Set(versionKey(at), delta)
	case exists && before.Value[0] == plan.TableSets && !o.isNewest(before):
		o.versions.Set(versionKey(at), tombstone)
	}
}

func (o *History) isNewest(version opstate.Entry) bool {
	at := timeOf(version)
	newest, _ := o.versions.Front()
	return timeOf(newest) == at
}
