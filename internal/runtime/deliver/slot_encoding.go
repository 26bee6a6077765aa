package deliver

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
)

// A slot's journal stores the output of a batch as sections, each with some records for one sink.
// internal/cluster/share/README.md describes them. A block holds whole sections, and at most one for each sink.

// keptBlockBytes is about the size at which a block ends.
const keptBlockBytes = 128 << 10

// keptWriter encodes the output of a batch.
type keptWriter struct {
	blocks *spill.Blocks
	open   []byte // the next block
}

// section is some output for one sink.
type section struct {
	sink  string
	time  time.Time // the batch timestamp
	parts []sink.Part
}

// add adds the output for a sink.
func (w *keptWriter) add(name string, out *sink.Output) error {
	const partOverhead = 64
	s := section{sink: name, time: out.Time}
	size := 0
	for p := range out.Pieces() {
		for rest := p.Records; len(rest) > 0; {
			n := 0
			for ; n < len(rest) && size < keptBlockBytes; n++ {
				size += keptBytes(&rest[n])
			}
			s.parts = append(s.parts, sink.Part{Partition: p.Partition, Records: rest[:n]})
			size += partOverhead
			rest = rest[n:]
			if len(w.open)+size >= keptBlockBytes {
				w.open = s.append(slices.Grow(w.open, size))
				w.endBlock()
				s.parts, size = nil, 0
			}
		}
	}
	if len(s.parts) > 0 {
		w.open = s.append(slices.Grow(w.open, size))
	}
	return out.Err()
}

func (w *keptWriter) endBlock() {
	if len(w.open) > 0 {
		w.blocks.Append(w.open)
		w.open = nil
	}
}

// keptBytes returns about how many bytes plan.AppendRecord appends.
func keptBytes(r *sink.Record) int {
	const overhead = 20
	return r.Size() - new(sink.Record).Size() + len(r.Topic) + overhead
}

func (s *section) append(b []byte) []byte {
	b = enc.AppendUint64(enc.AppendString(b, s.sink), 0)
	start := len(b)
	b = enc.AppendList(enc.AppendTime(b, s.time), s.parts, func(b []byte, p sink.Part) []byte {
		return enc.AppendList(exchange.AppendPartition(b, p.Partition), p.Records, plan.AppendRecord)
	})
	binary.BigEndian.PutUint64(b[start-8:], uint64(len(b)-start))
	return b
}

// splitKept yields the sink and the rest of each section, until yield returns false.
func splitKept(kept *spill.Blocks, yield func(name string, body []byte) bool) error {
	for b, err := range kept.All() {
		if err != nil {
			return err
		}
		for len(b) > 0 {
			in := enc.NewReader(b)
			name, size := in.String(), in.Uint64()
			b = in.Rest()
			if in.Err() != nil || size > uint64(len(b)) {
				return unreadableKept(enc.ErrMalformed)
			}
			if !yield(name, b[:size]) {
				return nil
			}
			b = b[size:]
		}
	}
	return nil
}

// keptSinks lists the sinks that have output.
func keptSinks(kept *spill.Blocks) (names []string, _ error) {
	err := splitKept(kept, func(name string, _ []byte) bool {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
		return true
	})
	return names, err
}

// keptOutput is the encoded output for one sink.
type keptOutput struct {
	sink string
	all  *spill.Blocks // the output of all sinks, including this one
}

// sections yields the decoded sections, until yield returns false.
func (k keptOutput) sections(yield func(section) bool) error {
	var malformed error
	err := splitKept(k.all, func(name string, body []byte) bool {
		if name != k.sink {
			return true
		}
		in := enc.NewReader(body)
		s := section{sink: name, time: in.Time()}
		s.parts = enc.ReadList(in, func(in *enc.Reader) sink.Part {
			return sink.Part{Partition: exchange.ReadPartition(in), Records: enc.ReadList(in, plan.ReadRecord)}
		})
		if len(in.Rest()) > 0 {
			in.Byte() // a flag of earlier releases
		}
		malformed = in.Done()
		return malformed == nil && yield(s)
	})
	if malformed != nil {
		return unreadableKept(malformed)
	}
	return err
}

// first returns the first section. The others differ only in their parts.
func (k keptOutput) first() (first section, _ error) {
	err := k.sections(func(s section) bool {
		first = s
		return false
	})
	return first, err
}

// parts is the source of the records.
func (k keptOutput) parts(yield func(sink.Part) bool) error {
	return k.sections(func(s section) bool {
		for _, p := range s.parts {
			if !yield(p) {
				return false
			}
		}
		return true
	})
}

// unreadableKept returns the error for output that cannot be decoded. The journal's records have checksums, so this is
// an internal error and not corruption.
func unreadableKept(err error) error {
	return batch.NewError(batch.Permanent, batch.CodeInternal, "deliver", fmt.Errorf("the output in a slot's journal: %w", err), "")
}
