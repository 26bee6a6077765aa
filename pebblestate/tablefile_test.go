package pebblestate

import (
	"errors"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/internal/base/platform"
)

func TestTableFile(t *testing.T) {
	const text, path = "a block", "db/000007.sst"
	for _, tc := range []struct {
		name    string
		end     func(vfs.File) error
		durable bool
	}{
		{"Sync", vfs.File.Sync, true},
		{"SyncData", vfs.File.SyncData, true},
		{"SyncTo", func(f vfs.File) error { _, err := f.SyncTo(int64(len(text))); return err }, false},
		{"Close", vfs.File.Close, false},
	} {
		written := func(t *testing.T) (*vfs.MemFS, *fence, vfs.File) {
			t.Helper()
			mem := vfs.NewCrashableMem()
			fence := newFence(&Options{FS: mem}, "db", func(err error) { t.Error(err) })
			if err := mem.MkdirAll("db", 0o755); err != nil {
				t.Fatal(err)
			}
			f, err := fence.Create(path, vfs.WriteCategoryUnspecified)
			if err != nil {
				t.Fatal(err)
			}
			_, err = f.Write([]byte(text))
			if err := errors.Join(err, syncDir(mem, "db"), syncDir(mem, "")); err != nil {
				t.Fatal(err)
			}
			return mem, fence, f
		}
		t.Run(tc.name+" keeps nothing back", func(t *testing.T) {
			mem, _, f := written(t)
			if err := tc.end(f); err != nil {
				t.Fatal(err)
			}
			if tc.durable {
				mem = mem.CrashClone(vfs.CrashCloneCfg{})
			}
			if got, err := readFile(mem, path); err != nil || string(got) != text {
				t.Errorf("the table holds %q, %v", got, err)
			}
		})
		t.Run(tc.name+" gets nothing past a closed fence", func(t *testing.T) {
			mem, fence, f := written(t)
			fence.close()
			if err := tc.end(f); !errors.Is(err, errFenced) {
				t.Errorf("got %v, want %v", err, errFenced)
			}
			if got, err := readFile(mem, path); err != nil || len(got) > 0 {
				t.Errorf("the table holds %q, %v", got, err)
			}
		})
	}
}

// roomless is a file on a full device.
type roomless struct {
	vfs.File
	closed int
}

func (*roomless) Write([]byte) (int, error) { return 0, syscall.ENOSPC }
func (*roomless) Fd() uintptr               { return vfs.InvalidFd }
func (r *roomless) Close() error            { r.closed++; return nil }

func TestTableFileIsClosedOnAFullDevice(t *testing.T) {
	var inner roomless
	f := vfs.NewSyncingFile(newTableFile(&inner), vfs.SyncingFileOptions{}) // as Pebble has it
	if _, err := f.Write([]byte("a block")); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); !platform.IsDiskFull(err) {
		t.Errorf("Sync: %v", err)
	}
	if err := f.Close(); !platform.IsDiskFull(err) || inner.closed != 1 {
		t.Errorf("Close: %v, closed %d times", err, inner.closed)
	}
}
