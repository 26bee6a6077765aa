package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestExchange(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"a", "b"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name, "name"), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	err := Exchange(filepath.Join(dir, "a"), filepath.Join(dir, "b"))
	if runtime.GOOS != "linux" && errors.Is(err, errors.ErrUnsupported) {
		t.Skip("this file system cannot exchange directories")
	}
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"a": "b", "b": "a"} {
		if got, err := os.ReadFile(filepath.Join(dir, name, "name")); err != nil || string(got) != want {
			t.Errorf("%s holds %q, %v", name, got, err)
		}
	}
	if err := Exchange(filepath.Join(dir, "a"), filepath.Join(dir, "none")); !os.IsNotExist(err) {
		t.Errorf("exchanged with nothing: %v", err)
	}
}

func TestTryLockExcludesUntilClose(t *testing.T) {
	name := filepath.Join(t.TempDir(), "lock")
	var files [2]*os.File
	for i := range files {
		f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		files[i] = f
	}
	if err := TryLock(files[0]); err != nil {
		t.Fatal(err)
	}
	if TryLock(files[1]) == nil {
		t.Fatal("the lock is held twice")
	}
	files[0].Close()
	if err := TryLock(files[1]); err != nil {
		t.Errorf("after the holder closed its file: %v", err)
	}
}

func TestOrdinaryDirectory(t *testing.T) {
	dir := t.TempDir()
	if mounted, err := IsMountPoint(dir); mounted || err != nil {
		t.Errorf("IsMountPoint = %v, %v", mounted, err)
	}
	if free, size, err := DiskSpace(dir); err != nil || free == 0 || free > size {
		t.Errorf("DiskSpace = %d, %d, %v", free, size, err)
	}
	for name, f := range map[string]func(string) error{"SyncDir": SyncDir, "CheckWritable": CheckWritable} {
		if err := f(dir); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if err := f(filepath.Join(dir, "none")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s of a missing directory: %v", name, err)
		}
	}
}

func TestTotalMemory(t *testing.T) {
	if n := TotalMemory(); n < 1<<20 {
		t.Errorf("TotalMemory = %d", n)
	}
}
