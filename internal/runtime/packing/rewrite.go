package packing

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// DirectoryOf returns the key of the directory that lists a row of a state. It returns nil if the row is not a run.
func DirectoryOf(s *state.Schema, key []byte) []byte {
	numbers, ok := bytes.CutPrefix(key, Prefix(s))
	if !ok {
		return nil
	}
	_, id, err := value.ViewKey(numbers)
	if err != nil || len(id) == 0 {
		return nil
	}
	return bytes.Clone(key[:len(key)-len(id)])
}

// Rewrite returns the row of a run with the value of each live entry replaced by the result of f. The other entries
// stay as they are, because they are never read again.
func Rewrite(ctx context.Context, get Getter, directory, key, row []byte, f func(key, val []byte) ([]byte, error)) ([]byte, error) {
	var d Directory
	if err := d.Load(ctx, get, directory); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(d.runs, func(r run) bool { return bytes.Equal(d.runKey(&r), key) })
	if i < 0 {
		return nil, corruptRun(key, errors.New("its directory does not list it"))
	}
	out := []byte{}
	err := d.decode(&d.runs[i], row, func(_ int, p Key) (err error) {
		if p.live() {
			p.Value, err = f(p.Key, p.Value)
		}
		out = p.append(out)
		return err
	})
	return out, err
}
