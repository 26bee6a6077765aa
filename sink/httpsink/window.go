package httpsink

import (
	"cmp"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/sink"
)

// row is a record and its origin.
type row struct {
	*sink.Record
	partition batch.Partition
}

// window has the rows of an output that the next request needs, so that a stream is never in memory as a whole. It only
// moves forward.
type window struct {
	out   *sink.Output
	next  func() (sink.Part, bool)
	close func()
	room  int64 // the most bytes of rows that a request may have

	from int // the position of rows[0]
	rows []row
}

// openWindow returns a window at the start of an output. The caller closes it.
func openWindow(out *sink.Output) *window {
	w := &window{out: out, room: math.MaxInt64}
	w.next, w.close = iter.Pull(out.Pieces())
	if out.Stream != nil && out.Stream.Room > 0 {
		w.room = out.Stream.Room
	}
	return w
}

// get returns the rows of a piece. They are valid until the next call.
func (w *window) get(p piece) ([]row, error) {
	rows, err := w.fitting(p, w.room, bytesInMemory)
	if err != nil || len(rows) == p.To-p.From {
		return rows, err
	}
	return nil, phrase.NewError(batch.Permanent, batch.CodeBatchTooLarge, "http sink",
		fmt.Errorf("the %d rows of a request do not fit in memory together", p.To-p.From),
		phrase.Of("raise memory_limit, or %s on the sink", phrase.Set(maxRowsOption(len(rows)/2))))
}

// shorten returns as much of a piece as leaves memory for the body of its request, and for collecting garbage.
func (w *window) shorten(p piece) (piece, error) {
	const copies = 4
	rows, err := w.fitting(p, w.room/copies, bytesInMemory)
	return piece{p.From, p.From + len(rows)}, err
}

// limitBody returns as much of a piece as fits in a request body of a number of bytes.
func (w *window) limitBody(p piece, bytes int64) (piece, error) {
	rows, err := w.fitting(p, bytes, bytesInBody)
	return piece{p.From, p.From + len(rows)}, err
}

func bytesInMemory(r row) int64 { return int64(r.Size()) }

// bytesInBody includes the comma or the line break after a row.
func bytesInBody(r row) int64 { return int64(len(value(r.Record))) + 1 }

// fitting returns the first rows of a piece that take at most a number of bytes, and at least one row.
func (w *window) fitting(p piece, bytes int64, size func(row) int64) ([]row, error) {
	if err := w.moveTo(p.From); err != nil {
		return nil, err
	}
	for n := range p.To - p.From {
		if err := w.fill(n + 1); err != nil {
			return nil, err
		}
		bytes -= size(w.rows[n])
		if bytes < 0 && n > 0 {
			return w.rows[:n], nil
		}
	}
	return w.rows[:p.To-p.From], nil
}

// moveTo drops the rows before a position.
func (w *window) moveTo(position int) error {
	for w.from < position {
		if err := w.fill(1); err != nil {
			return err
		}
		n := min(position-w.from, len(w.rows))
		clear(w.rows[:n])
		w.rows = w.rows[n:]
		w.from += n
	}
	return nil
}

// fill reads the output until the window has at least n rows.
func (w *window) fill(n int) error {
	for len(w.rows) < n {
		part, ok := w.next()
		if !ok {
			return cmp.Or(w.out.Err(), io.ErrUnexpectedEOF)
		}
		w.rows = slices.Grow(w.rows, len(part.Records))
		for i := range part.Records {
			w.rows = append(w.rows, row{&part.Records[i], part.Partition})
		}
	}
	return nil
}
