package deliver

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
)

// A slot's journal stores the output of a batch in this encoding. docs/internals/format.md describes it.

// EncodedBytes returns about how many bytes the piece takes in the journal, before compression.
func (p *Piece) EncodedBytes() int {
	const pieceOverhead, recordOverhead = 128, 20
	if p.Encoded != nil {
		return pieceOverhead + len(p.Encoded)
	}
	size, fixed := pieceOverhead, new(sink.Record).Size()
	for i := range p.Records {
		size += p.Records[i].Size() - fixed + len(p.Records[i].Topic) + recordOverhead
	}
	return size
}

// appendKept appends the output for one sink. corrected says that the sink has applied a plan.SinkCorrection.
func appendKept(b []byte, name string, at time.Time, pieces []Piece, corrected bool) []byte {
	pieces = slices.DeleteFunc(slices.Clone(pieces), func(p Piece) bool { return len(p.Records) == 0 })
	size := 0
	for _, p := range pieces {
		size += p.EncodedBytes()
	}
	b = enc.AppendUint64(enc.AppendString(slices.Grow(b, size), name), 0)
	start := len(b)
	b = enc.AppendList(enc.AppendTime(b, at), pieces, func(b []byte, p Piece) []byte {
		b = exchange.AppendPartition(b, p.Partition)
		if p.Encoded == nil {
			return enc.AppendList(b, p.Records, plan.AppendRecord)
		}
		return append(enc.AppendUvarint(b, uint64(len(p.Records))), p.Encoded...)
	})
	if corrected {
		b = append(b, 1)
	}
	binary.BigEndian.PutUint64(b[start-8:], uint64(len(b)-start))
	return b
}

// keptOutput is the encoded output for one sink.
type keptOutput struct {
	sink string
	body []byte
}

func splitKept(b []byte) (all []keptOutput, _ error) {
	for len(b) > 0 {
		in := enc.NewReader(b)
		name, size := in.String(), in.Uint64()
		b = in.Rest()
		if in.Err() != nil || size > uint64(len(b)) {
			return nil, unreadableKept(enc.ErrMalformed)
		}
		all = append(all, keptOutput{name, b[:size]})
		b = b[size:]
	}
	return all, nil
}

// output decodes the records, which refer to the encoding.
func (k keptOutput) output(txid batch.Txid) (_ *sink.Output, corrected bool, _ error) {
	in := enc.NewReader(k.body)
	out := &sink.Output{Txid: txid, Time: in.Time()}
	out.Parts = enc.ReadList(in, func(in *enc.Reader) sink.Part {
		p := sink.Part{Partition: exchange.ReadPartition(in), Records: enc.ReadList(in, plan.ReadRecord)}
		out.Count += int64(len(p.Records))
		return p
	})
	corrected = len(in.Rest()) > 0 && in.Byte() == 1
	if err := in.Done(); err != nil {
		return nil, false, unreadableKept(err)
	}
	return out, corrected, nil
}

// unreadableKept is an internal error, because the journal's records have checksums.
func unreadableKept(err error) error {
	return batch.NewError(batch.Permanent, batch.CodeInternal, "deliver", fmt.Errorf("the output in a slot's journal: %w", err), "")
}
