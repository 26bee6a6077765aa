package paging

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// This file reads the runs that earlier releases have written.

// Getter reads a row of an operator's state.
type Getter func(ctx context.Context, key []byte) ([]byte, bool, error)

const runsName = "runs"

// runPrefix returns the common prefix of the keys of directories and runs.
func runPrefix(s *state.Schema) (prefix []byte) {
	for range s.Key {
		prefix = value.AppendKeyNull(prefix)
	}
	return value.AppendKeyString(prefix, runsName)
}

// directoryKeys returns the key of each shard's directory.
func directoryKeys(s *state.Schema, shards int) [][]byte {
	keys := make([][]byte, shards)
	prefix := runPrefix(s)
	for n, missing := uint64(0), shards; missing > 0; n++ {
		key := value.AppendKeyUint(slices.Clip(prefix), n)
		if shard := state.ShardOf(key, shards); keys[shard] == nil {
			keys[shard] = key
			missing--
		}
	}
	return keys
}

// directoryOf returns the key of the directory that lists a row. It returns nil if the row is not a run.
func directoryOf(s *state.Schema, key []byte) []byte {
	numbers, ok := bytes.CutPrefix(key, runPrefix(s))
	if !ok {
		return nil
	}
	_, id, err := value.ViewKey(numbers)
	if err != nil || len(id) == 0 {
		return nil
	}
	return key[:len(key)-len(id)]
}

// run is an item of a directory.
type run struct {
	key   []byte
	wake  int64
	words []byte // one for each entry
}

const runWordBytes = 4

func decodeDirectory(key, row []byte) (runs []run, _ error) {
	r := enc.NewReader(row)
	for len(r.Rest()) > 0 && r.Err() == nil {
		runKey := value.AppendKeyUint(slices.Clip(key), r.Uvarint())
		r.Uvarint() // its age
		runs = append(runs, run{key: runKey, wake: r.Varint(), words: r.Bytes()})
	}
	if r.Err() != nil {
		return nil, corrupt(key, r.Err())
	}
	return runs, nil
}

// each calls f with each entry in the row of a run.
func (r *run) each(row []byte, f func(e *Entry, live bool) error) error {
	entries := enc.NewReader(row)
	for word := range slices.Chunk(r.words, runWordBytes) {
		e := Entry{Wake: entries.Varint(), Key: entries.Bytes(), Value: entries.Bytes(), place: unplaced}
		if entries.Err() != nil {
			break
		}
		if err := f(&e, word[0]&1 != 0); err != nil {
			return err
		}
	}
	if err := entries.Done(); err != nil {
		return corrupt(r.key, err)
	}
	return nil
}

func (r *run) eachLive(ctx context.Context, get Getter, f func(*Entry) error) error {
	row, _, err := get(ctx, r.key)
	if err != nil {
		return err
	}
	return r.each(row, func(e *Entry, live bool) error {
		if !live {
			return nil
		}
		return f(e)
	})
}

// rewriteRun is Rewrite for the row of a run.
func rewriteRun(ctx context.Context, get Getter, directory, key, row []byte, f RewriteValue) ([]byte, error) {
	listed, _, err := get(ctx, directory)
	if err != nil {
		return nil, err
	}
	runs, err := decodeDirectory(directory, listed)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(runs, func(r run) bool { return bytes.Equal(r.key, key) })
	if i < 0 {
		return nil, corrupt(key, errors.New("its directory does not list it"))
	}
	out := []byte{}
	position := 0
	err = runs[i].each(row, func(e *Entry, live bool) error {
		err := rewriteEntry(e, live, key, position, f)
		out = appendEntry(out, e, 0)
		position++
		return err
	})
	return out, err
}
