package file

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

// hungry is a Container whose files reserve memory at their first record, and as much again in their middle.
type hungry struct {
	each int64

	mu   sync.Mutex
	peak int64
}

const hungryLimit, hungryRows = 100, 300

func (h *hungry) open(r io.ReaderAt, _ int64) ([]string, func() ([]byte, error), error) {
	f, n := r.(*meteredFile), 0
	return []string{"h"}, func() ([]byte, error) {
		if n == hungryRows {
			return nil, io.EOF
		}
		if n%(hungryRows/2) == 0 {
			if err := h.allocate(f); err != nil {
				return nil, err
			}
		}
		n++
		return fmt.Appendf(nil, "%s %04d", filepath.Base(f.ReaderAt.(*os.File).Name()), n), nil
	}, nil
}

// allocate notes the most memory that the readers which are still in use have held.
func (h *hungry) allocate(f *meteredFile) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := f.Reserve(h.each/2, hungryLimit); err != nil {
		return err
	}
	h.peak = max(h.peak, f.memory.used.Load())
	return nil
}

func TestFilesOfASourceShareTheMemoryLimit(t *testing.T) {
	dir := t.TempDir()
	var want []string
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		put(t, filepath.Join(dir, name), name)
		for n := range hungryRows {
			want = append(want, fmt.Sprintf("%s %04d", name, n+1))
		}
	}
	for _, each := range []int64{4, 60, hungryLimit} {
		for _, files := range []Source{Paths("*"), Paths("*").OrderByName()} {
			h := &hungry{each: each}
			r := mustBegin(t, openSource(t, dir, files.WithContainer(h.open), emitter.Lines), nil)
			ranges, records := r.drain()
			if got := slices.Sorted(slices.Values(values(records))); !slices.Equal(got, want) {
				t.Errorf("files of %d: %d records, want %d; error %v", each, len(got), len(want), r.em.Err())
			}
			var again []string
			for _, rg := range ranges { // as a replay reads them
				again = append(again, values(r.records(rg))...)
			}
			r.close()
			memory := r.em.source.shared
			if !slices.Equal(again, values(records)) || h.peak > hungryLimit || memory.used.Load() != 0 || each == 4 && memory.crowded.Load() {
				t.Errorf("files of %d: %d records again, a peak of %d, and %d left", each, len(again), h.peak, memory.used.Load())
			}
		}
	}
}
