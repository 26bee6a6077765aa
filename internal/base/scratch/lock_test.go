package scratch

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestInUseFollowsTheLock(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	dir := filepath.Join(parent, "x-1")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	lock, err := os.Create(dir + LockSuffix)
	if err != nil {
		t.Fatal(err)
	}
	if ok, err := acquire(lock); !ok {
		t.Fatalf("a new file cannot be locked: %v", err)
	}
	expect := func(entries int, inUse ...string) {
		t.Helper()
		if got, err := InUse(parent, "x-"); err != nil || !slices.Equal(got, inUse) {
			t.Errorf("in use: %q, %v; want %q", got, err, inUse)
		}
		Sweep(parent, "x-")
		if left, err := os.ReadDir(parent); err != nil || len(left) != entries {
			t.Errorf("after a sweep: %v, %v; want %d entries", left, err, entries)
		}
	}
	expect(2, dir)
	if err := lock.Close(); err != nil { // as the system does when a process is killed
		t.Fatal(err)
	}
	expect(0)
}
