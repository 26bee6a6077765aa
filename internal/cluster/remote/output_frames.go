package remote

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
)

// outputFrame begins each section of a frame with output. Such a frame has no other sections, and no section spans two
// blocks. An outputOrigin follows, then the number of records and their size in eight bytes each, and then each record
// after its index in the task.
const outputFrame = 0x80

// outputOrigin identifies the output of one task for one sink.
type outputOrigin struct {
	sink      int
	task      compute.TaskID
	partition batch.Partition
}

// outputWriter encodes the records that one slot is to deliver.
type outputWriter struct {
	blocks *spill.Blocks // nil until there is a record
	open   []byte        // the next block
	// The open section has this many records, which begin at start.
	records, start int
}

// add appends a record. A call of endSection must separate records of different origins.
func (w *outputWriter) add(space *spill.Space, from *outputOrigin, index int64, record *sink.Record) {
	if w.blocks == nil {
		w.blocks = space.NewBlocks()
	}
	if w.records == 0 {
		b := appendTaskID(appendInt(append(w.open, outputFrame), from.sink), from.task)
		b = exchange.AppendPartition(b, from.partition)
		w.open = enc.AppendUint64(enc.AppendUint64(b, 0), 0)
		w.start = len(w.open)
	}
	w.open = plan.AppendRecord(enc.AppendVarint(w.open, index), *record)
	w.records++
	if len(w.open) >= spill.BlockSize {
		w.endBlock()
		w.open = make([]byte, 0, spill.BlockSize+spill.BlockSize/8)
	}
}

func (w *outputWriter) endSection() {
	if w.records > 0 {
		binary.BigEndian.PutUint64(w.open[w.start-16:], uint64(w.records))
		binary.BigEndian.PutUint64(w.open[w.start-8:], uint64(len(w.open)-w.start))
		w.records = 0
	}
}

// endBlock adds the open block to the frame, which accounts for its memory.
func (w *outputWriter) endBlock() {
	w.endSection()
	if len(w.open) > 0 {
		w.blocks.Append(w.open)
	}
	w.open = nil
}

// finish returns the frame, or nil if it has no records, and empties the writer.
func (w *outputWriter) finish() *spill.Blocks {
	w.endBlock()
	frame := w.blocks
	*w = outputWriter{}
	return frame
}

// outputInbox holds the records that a slot is to deliver.
type outputInbox struct {
	blocks   *spill.Blocks   // nil until the first block is added
	sections []outputSection // those of one origin are in order
}

// outputSection is some records of one origin.
type outputSection struct {
	outputOrigin
	all []sink.Record // the task's own records, if they were never encoded
	// If all is nil, these give the number of encoded records and their location.
	records, block, start, end int
}

// addRecords adds all the records of an origin.
func (x *outputInbox) addRecords(from outputOrigin, records []sink.Record) {
	x.sections = append(x.sections, outputSection{outputOrigin: from, all: records})
}

// addBlock adds the next block of an outputWriter. sinks is the number of the plan's sinks.
func (x *outputInbox) addBlock(space *spill.Space, block []byte, sinks int) error {
	if x.blocks == nil {
		x.blocks = space.NewBlocks()
	}
	for rest := block; len(rest) > 0; {
		in := enc.NewReader(rest)
		if kind := in.Byte(); kind != outputFrame {
			return malformed(fmt.Errorf("a section of kind %d among output", kind))
		}
		from := outputOrigin{readIndex(in, sinks), readTaskID(in), exchange.ReadPartition(in)}
		records, size := in.Uint64(), in.Uint64()
		rest = in.Rest()
		if in.Err() != nil || records > size || size > uint64(len(rest)) {
			return malformed(cmp.Or(in.Err(), enc.ErrMalformed))
		}
		start := len(block) - len(rest)
		x.sections = append(x.sections, outputSection{
			outputOrigin: from, records: int(records), block: x.blocks.Len(), start: start, end: start + int(size),
		})
		rest = rest[size:]
	}
	x.blocks.Append(block)
	return space.Err()
}

// bySink returns the records for each of the plan's sinks, or nil where there are none.
func (x *outputInbox) bySink(sinks int) []deliver.Pieces {
	slices.SortStableFunc(x.sections, func(a, b outputSection) int { return a.task.Compare(b.task) })
	all := make([]deliver.Pieces, sinks)
	for i := range x.sections {
		if of := x.sections[i].sink; all[of] == nil {
			all[of] = func(yield func(deliver.Piece) bool) error { return x.each(of, yield) }
		}
	}
	return all
}

// each is the deliver.Pieces of a sink.
func (x *outputInbox) each(sinkIndex int, yield func(deliver.Piece) bool) error {
	for i := range x.sections {
		if x.sections[i].sink != sinkIndex {
			continue
		}
		p, err := x.read(&x.sections[i])
		if err != nil || !yield(p) {
			return err
		}
	}
	return nil
}

func (x *outputInbox) read(s *outputSection) (deliver.Piece, error) {
	p := deliver.Piece{Part: sink.Part{Partition: s.partition, Records: s.all}}
	if s.all != nil {
		return p, nil
	}
	block, err := x.blocks.Block(s.block)
	if err != nil {
		return p, err
	}
	encoded := block[s.start:s.end]
	if x.blocks.Spilled() && len(encoded) < len(block)/2 { // a few records must not keep a copy of the block alive
		encoded = slices.Clone(encoded)
	}
	in := enc.NewReader(encoded)
	p.Records = make([]sink.Record, s.records)
	p.Indices = make([]int64, s.records)
	for i := range p.Records {
		p.Indices[i] = in.Varint()
		p.Records[i] = plan.ReadRecord(in)
	}
	return p, malformed(in.Done())
}
