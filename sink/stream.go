package sink

import (
	"iter"
	"reflect"
	"sync/atomic"
)

// Streamer is implemented by a Sink or a Sender that can take output that does not fit in memory. Such output has a
// Stream instead of Parts. A streamer reads it through Output.Pieces or Output.All, as often as it needs, and checks
// Output.Err before it treats what it has read as complete.
//
// Any other sink always gets Parts. If a batch's output is too large for that, the pipeline stops with
// batch.CodeBatchTooLarge.
type Streamer interface {
	// Streamer returns its receiver, or nil if its settings do not allow streams. A type that embeds a streamer might
	// read Parts in its own methods, so it gets streams only if it declares this method itself.
	Streamer() Streamer
}

// Streams reports whether a Sink or a Sender takes output that has a Stream.
func Streams(target any) bool {
	if r, ok := target.(*Repeating); ok {
		target = r.sender
	}
	s, ok := target.(Streamer)
	return ok && reflect.TypeOf(s.Streamer()) == reflect.TypeOf(s)
}

// Stream is output that is read from disk in pieces.
type Stream struct {
	// Room is how many bytes of memory a sink may use for the output at once; 0 means any amount.
	Room int64

	read func(yield func(Part) bool) error
	err  atomic.Pointer[error]
}

// NewStream returns a stream that calls read to produce its pieces. Each call of read must yield the same records, must
// not reuse their memory, and must return once yield returns false.
func NewStream(read func(yield func(Part) bool) error) *Stream { return &Stream{read: read} }

// Pieces iterates over the output in order. The records of a task may come as several consecutive parts with the same
// Partition. They stay valid for as long as they are referred to.
func (o *Output) Pieces() iter.Seq[Part] {
	return func(yield func(Part) bool) {
		if s := o.Stream; s != nil {
			if err := s.read(yield); err != nil {
				s.err.CompareAndSwap(nil, &err)
			}
			return
		}
		for _, p := range o.Parts {
			if !yield(p) {
				return
			}
		}
	}
}

// Err returns the error that has ended an iteration of Pieces or All early, if any. It is nil without a Stream.
func (o *Output) Err() error {
	if o.Stream == nil {
		return nil
	}
	if err := o.Stream.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Size returns about how many bytes of memory a record takes.
func (r *Record) Size() int {
	const fixed, perHeader = 104, 40
	n := fixed + len(r.Key) + len(r.Value)
	for i := range r.Headers {
		n += perHeader + len(r.Headers[i].Value)
	}
	return n
}
