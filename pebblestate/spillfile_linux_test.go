package pebblestate

import (
	"bytes"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestFreePunchesAHoleInASpillFile(t *testing.T) {
	f, err := newSpillFile(&Options{FS: vfs.Default, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close() //nolint:errcheck // it is temporary
	want := bytes.Repeat([]byte{1}, minSparseBytes)
	if _, err := f.Write(want); err != nil {
		t.Fatal(err)
	}
	const offset, size = 4 << 10, 1 << 20
	f.Free(offset, size)
	clear(want[offset:][:size])
	got := make([]byte, len(want))
	if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file has %d zeros, want %d from offset %d: %v", bytes.Count(got, []byte{0}), size, offset, err)
	}
}
