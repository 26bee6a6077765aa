package updater

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file encodes the operator's input and output. Neither is stored.

// Stamp is the time of a record or a timer, which its results inherit.
type Stamp struct {
	Time int64
	// MayBeLate is false if no window for that time can have closed before this batch.
	MayBeLate bool
}

func (s Stamp) append(dst []byte) []byte {
	return enc.AppendBool(enc.AppendVarint(dst, s.Time), s.MayBeLate)
}

func readStamp(r *enc.Reader) Stamp { return Stamp{Time: r.Varint(), MayBeLate: r.Bool()} }

// AppendRecord appends a row of the operator's input. The caller adds the value's origin, with a custom.OriginEncoder.
func AppendRecord(dst []byte, s Stamp, val []byte) []byte { return enc.AppendBytes(s.append(dst), val) }

type record struct {
	Stamp
	value  []byte
	origin []byte // decoded only if the record is rejected
}

func readRecord(row []byte) (record, error) {
	r := enc.NewReader(row)
	return record{Stamp: readStamp(r), value: r.Bytes(), origin: r.Rest()}, r.Err()
}

// rejected describes the record as a bad one.
func (r record) rejected(step string, b *batch.Batch) plan.Rejected {
	row := plan.Rejected{Step: step, From: custom.DecodeOrigin(r.origin, b)}
	if v, _, err := value.DecodeBinary(r.value); err == nil {
		row.Value = value.AppendJSON(nil, v)
	}
	if row.From != nil {
		row.Offset = row.From.Offset
	}
	return row
}

// Output is what the operator emits: a result, or the key's new row in the table.
type Output struct {
	IsResult bool
	Stamp    Stamp  // of a result
	Value    []byte // nil for a row that has been deleted
}

func (o Output) append(dst []byte) []byte {
	dst = enc.AppendBool(dst, o.IsResult)
	return append(o.Stamp.append(dst), o.Value...)
}

// ReadOutput decodes a row that the operator has emitted. The result refers to it.
func ReadOutput(row []byte) (Output, error) {
	r := enc.NewReader(row)
	o := Output{IsResult: r.Bool(), Stamp: readStamp(r)}
	if len(r.Rest()) > 0 {
		o.Value = r.Rest()
	}
	return o, r.Err()
}
