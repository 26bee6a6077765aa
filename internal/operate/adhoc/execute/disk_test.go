package execute

import (
	"errors"
	"os"
	"testing"
)

func TestTemporaryFilesShareOneLimit(t *testing.T) {
	d := &disk{dir: t.TempDir(), limit: 3 * inMemory}
	first, second, content := &tempFile{disk: d}, &tempFile{disk: d}, make([]byte, 2*inMemory)
	if _, err := first.Write(content); err != nil {
		t.Fatal(err)
	}
	if _, err := second.Write(content); !errors.Is(err, ErrDisk) {
		t.Errorf("beyond the limit: got %v", err)
	}
	if err := errors.Join(first.Close(), second.Close()); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(d.dir); err != nil || len(left) > 0 || d.used.Load() != 0 {
		t.Errorf("%d bytes are still in use, and %v are left: %v", d.used.Load(), left, err)
	}
}
