package spec

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/value"
)

// recordRef is the record that a row comes from. It goes with each row through lookups and relays, and so names the partition by
// a number. The zero value stands for no single record.
type recordRef struct {
	part   int64 // which of the batch's ranges, from 1
	offset int64
}

func (r recordRef) append(dst []byte) []byte {
	return binary.AppendVarint(binary.AppendVarint(dst, r.part), r.offset)
}

func (r *recordRef) read(b []byte) (rest []byte, err error) {
	for _, to := range [...]*int64{&r.part, &r.offset} {
		n := 0
		if *to, n = binary.Varint(b); n <= 0 {
			return nil, errGroupCutOff
		}
		b = b[n:]
	}
	return b, nil
}

// ref tells which record is behind a row of the task's block.
func (s *joinSender) ref(row int32) recordRef {
	if g := s.t.stage; g != nil {
		return g.refs[row]
	}
	return recordRef{s.part, s.t.recs[row].Offset}
}

// passedRow returns, of a row of a stage's block, the record that it comes from, and the fields that have come with it as JSON. Both
// are nil where it comes from no single record, and in the task of a source.
func (t *task) passedRow(row int32) (*plan.Origin, []byte) {
	if t.stage == nil || t.stage.refs[row].part == 0 {
		return nil, nil
	}
	out, ref := t.src.out, t.stage.refs[row]
	doc := []byte{'{'}
	for k := range out.width() {
		c := t.src.root.cols[out.column(k)]
		if !c.used {
			continue
		}
		if len(doc) > 1 {
			doc = append(doc, ',')
		}
		doc = append(value.AppendJSON(doc, value.StringOf(c.name)), ':')
		doc = value.AppendJSON(doc, t.stage.values[int(row)*out.width()+k])
	}
	return &plan.Origin{Partition: t.tc.Batch.Ranges[ref.part-1].Partition, Offset: ref.offset}, append(doc, '}')
}
