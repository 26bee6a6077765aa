package packing

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/state"
)

// Scanner finds the packed keys in a scan of the rows that have a state's Prefix. In key order, each directory precedes
// its runs, so it needs no other reads.
type Scanner struct {
	Schema    *state.Schema
	directory Directory
}

// Next takes the next row, and calls f with each packed key in it. The keys refer to the row.
func (s *Scanner) Next(ctx context.Context, key, row []byte, f func(Key)) error {
	d := &s.directory
	if DirectoryOf(s.Schema, key) == nil {
		given := func(context.Context, []byte) ([]byte, bool, error) { return row, true, nil }
		return d.Load(ctx, given, bytes.Clone(key))
	}
	i := slices.IndexFunc(d.runs, func(r run) bool { return bytes.Equal(d.runKey(&r), key) })
	if i < 0 {
		return corruptRun(key, errors.New("its directory does not list it"))
	}
	return d.decode(&d.runs[i], row, func(_ int, k Key) error {
		if k.live() {
			f(k)
		}
		return nil
	})
}
