package spec

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLoad(t *testing.T) {
	_, err := Load("testdata/none.yaml", Options{})
	var ps Problems
	if !errors.As(err, &ps) || !strings.Contains(err.Error(), "testdata/none.yaml: can't be read: no such file") {
		t.Errorf("a file that isn't there: %v", err)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "p.yaml")
	if err := os.WriteFile(file, []byte("pipeline: \xff\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var p Problem
	if _, err := Load(file, Options{}); !errors.As(err, &p) || p.Line != 1 || p.File != file {
		t.Errorf("a file that isn't UTF-8: %v", err)
	}
}
