// Package spilltest provides spaces for tests, whose files are in memory.
package spilltest

import (
	"bytes"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill"
)

// File is a spill.File in memory.
type File struct {
	mu     sync.Mutex
	Data   []byte
	Closed bool
}

func (f *File) Write(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Data = append(f.Data, b...)
	return len(b), nil
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(b []byte, offset int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return bytes.NewReader(f.Data).ReadAt(b, offset)
}

// Close implements io.Closer.
func (f *File) Close() error {
	f.Closed = true
	return nil
}

// Space returns a space with a budget in bytes. Space.Piece is a sixteenth of the budget. The test fails if the space
// has an error at its end.
func Space(tb testing.TB, budget int64) *spill.Space {
	s := spill.NewPool(spill.Limits{Budget: budget}, 1, func() (spill.File, error) { return new(File), nil }).NewSpace()
	tb.Cleanup(func() {
		if err := s.Err(); err != nil {
			tb.Error(err)
		}
		s.Close()
	})
	return s
}
