package deliver

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/sink"
)

// source yields the records of an output in pieces, as sink.NewStream requires.
type source = func(yield func(sink.Part) bool) error

func sourceOf(out *sink.Output) source {
	return func(yield func(sink.Part) bool) error {
		out.Pieces()(yield)
		return out.Err()
	}
}

// withRecords returns an output like out with the records of read. They are in memory if they take at most limit bytes,
// or if limit is 0. Otherwise the output has a stream, which calls read again.
func withRecords(out sink.Output, read source, limit int64, space *spill.Space) (*sink.Output, error) {
	out.Parts = nil
	out.Count = 0
	out.Stream = nil
	var size int64
	err := read(func(p sink.Part) bool {
		for i := 0; i < len(p.Records) && limit > 0; i++ {
			size += int64(p.Records[i].Size())
		}
		out.Count += int64(len(p.Records))
		switch last := len(out.Parts) - 1; {
		case len(p.Records) == 0:
		case size > limit:
			out.Parts = nil
		case last >= 0 && out.Parts[last].Partition == p.Partition:
			out.Parts[last].Records = append(out.Parts[last].Records, p.Records...)
		default:
			out.Parts = append(out.Parts, sink.Part{Partition: p.Partition, Records: slices.Clip(p.Records)})
		}
		return true
	})
	if size > limit {
		out.Stream = sink.NewStream(read)
		out.Stream.Room = space.Ceiling()
	}
	return &out, err
}

// derivedBytes returns the memory limit for output that is derived from a batch's writes, or 0 for no limit.
func derivedBytes(space *spill.Space) int64 {
	switch {
	case space == nil:
		return 0
	case space.Written() > 0:
		return int64(space.Piece())
	}
	return int64(space.Quarter())
}

var wholeOutput = spill.Content{
	What:   "the batch's output, which this sink takes only as a whole,",
	Remedy: spill.SmallerBatches + ", or use a built-in sink",
}

// inMemory gives a delivery all its records at once, unless its target takes a stream.
func (d *delivery) inMemory(space *spill.Space) error {
	if d.out.Stream == nil || sink.Streams(d.Sink) {
		return nil
	}
	whole, err := withRecords(*d.out, sourceOf(d.out), space.Ceiling(), space)
	if err == nil && whole.Stream != nil {
		err = wholeOutput.Refusal(space.Ceiling())
	}
	if err != nil {
		return d.blame(err)
	}
	d.out = whole
	return nil
}
