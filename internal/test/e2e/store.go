package e2e

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Store is the pipeline's own data directory.
func (j *Job) Store() string { return filepath.Join(j.Data, j.Name) }

// MoveStoreAway moves the job's data directory, and returns a value for --data that finds it.
func (j *Job) MoveStoreAway() (data string) {
	j.T.Helper()
	data = j.T.TempDir()
	if err := os.Rename(j.Store(), filepath.Join(data, j.Name)); err != nil {
		j.T.Fatal(err)
	}
	return data
}

// CopyOfData copies the job's data, and returns a value for --data that finds the copy.
func (j *Job) CopyOfData() (data string) {
	j.T.Helper()
	data = j.T.TempDir()
	if err := os.CopyFS(data, os.DirFS(j.Data)); err != nil {
		j.T.Fatal(err)
	}
	return data
}

// StoreFile returns the largest file of a data directory that matches a pattern.
func StoreFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(found) == 0 {
		t.Fatalf("no file %s in %s: %v", pattern, dir, err)
	}
	size := func(name string) int64 {
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		return info.Size()
	}
	return slices.MaxFunc(found, func(a, b string) int { return int(size(a) - size(b)) })
}

// CurrentManifest is the MANIFEST that the store's marker names.
func CurrentManifest(t *testing.T, dir string) string {
	t.Helper()
	_, name, ok := strings.Cut(filepath.Base(StoreFile(t, dir, "db/marker.manifest.*")), "MANIFEST-")
	if !ok {
		t.Fatal("the marker names no MANIFEST")
	}
	return filepath.Join(dir, "db", "MANIFEST-"+name)
}

// FileContents returns the content of every regular file below a directory.
func FileContents(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		all[strings.TrimPrefix(path, dir)] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// DifferingFiles names the files that differ.
func DifferingFiles(a, b map[string]string) []string {
	names := map[string]bool{}
	for name, content := range a {
		if c, ok := b[name]; !ok || c != content {
			names[name] = true
		}
	}
	for name := range b {
		if _, ok := a[name]; !ok {
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}
