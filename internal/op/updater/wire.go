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
	return enc.AppendBool(enc.AppendUint64(dst, uint64(s.Time)), s.MayBeLate)
}

func readStamp(r *enc.Reader) Stamp { return Stamp{Time: int64(r.Uint64()), MayBeLate: r.Bool()} }

// AppendRecordHeader begins a row of the operator's input, to which the caller appends the value. orderKey may be
// empty, and origin comes from a custom.OriginEncoder.
func AppendRecordHeader(dst []byte, s Stamp, orderKey, origin []byte) []byte {
	return enc.AppendBytes(enc.AppendBytes(s.append(dst), orderKey), origin)
}

type record struct {
	Stamp
	order  []byte
	value  []byte
	origin []byte // decoded only if the record is rejected
}

func (r *record) read(row []byte) error {
	from := enc.NewReader(row)
	r.Stamp = readStamp(from)
	r.order = from.Bytes()
	r.origin = from.Bytes()
	r.value = from.Rest()
	return from.Err()
}

// rejected describes the record as a bad one.
func (r *record) rejected(step string, b *batch.Batch) plan.Rejected {
	return rejectedRecord(step, r.value, custom.DecodeOrigin(r.origin, b))
}

// rejectedRecord describes a bad record. from is nil if it has no source record.
func rejectedRecord(step string, val []byte, from *plan.Origin) plan.Rejected {
	row := plan.Rejected{Step: step, From: from}
	if v, _, err := value.DecodeBinary(val); err == nil {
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
	Order    []byte // of a result: the order key of its record or, in time order, its origin; may be empty
	Value    []byte // nil for a row that has been deleted
}

func (o Output) append(dst []byte) []byte {
	dst = enc.AppendBool(dst, o.IsResult)
	dst = enc.AppendBytes(o.Stamp.append(dst), o.Order)
	return append(dst, o.Value...)
}

// ReadOutput decodes a row that the operator has emitted. The result refers to it.
func ReadOutput(row []byte) (Output, error) {
	r := enc.NewReader(row)
	o := Output{IsResult: r.Bool(), Stamp: readStamp(r), Order: r.Bytes()}
	if len(r.Rest()) > 0 {
		o.Value = r.Rest()
	}
	return o, r.Err()
}
