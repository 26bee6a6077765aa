package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

// location says where a file is.
type location struct {
	name string // as the source's paths spell it, with slashes
	path string // where to open it
}

// found is a file that a source's paths name.
type found struct {
	location
	named bool        // by its name and not by a pattern, so that it must exist
	info  os.FileInfo // nil if it does not exist
	kin   kinship
	like  string // the log that its name resembles, if the paths do not name it
}

const meta = "*?["

func checkPattern(g string) error {
	switch {
	case g == "":
		return configuration(errors.New("an empty path"), "give each path a name")
	case strings.Contains(g, "**"):
		return configuration(fmt.Errorf("path %q: ** isn't supported", g), "write one pattern for each depth, such as dir/*/*.csv")
	}
	if _, err := filepath.Match(g, ""); err != nil {
		return configuration(fmt.Errorf("path %q: %w", g, err), `close the bracket, or write \[ for the character itself`)
	}
	return nil
}

// expand returns the files that the globs name at present, in partition order.
func expand(dir string, globs []string) ([]found, error) {
	var all []found
	seen := map[string]bool{} // by path: a file that two globs name is one partition
	add := func(f found) {
		if !seen[f.path] {
			seen[f.path] = true
			all = append(all, f)
		}
	}
	for _, g := range globs {
		path := resolve(dir, g)
		if _, err := os.Lstat(path); err == nil || !strings.ContainsAny(g, meta) {
			info, _ := os.Stat(path) // check reports the error
			add(found{location: location{filepath.ToSlash(filepath.Clean(g)), path}, named: true, info: info})
			continue
		}
		matches, err := filepath.Glob(patternOf(dir, g))
		if err != nil {
			return nil, err
		}
		for _, m := range matches {
			if hidden(m) && !hidden(g) {
				continue
			}
			info, err := os.Stat(m)
			if err != nil || !info.Mode().IsRegular() {
				continue
			}
			topic := m
			if !filepath.IsAbs(g) {
				if topic, err = filepath.Rel(filepath.Join(dir, "."), m); err != nil {
					return nil, err
				}
			}
			add(found{location: location{filepath.ToSlash(topic), m}, info: info})
		}
	}
	sorting.Sort(all, func(a, b found) int { return strings.Compare(a.name, b.name) })
	return all, nil
}

// matches reports whether the source's paths name a file, which need not exist.
func (s Source) matches(name string) bool {
	return slices.ContainsFunc(s.globs, func(glob string) bool {
		glob, name := filepath.Clean(glob), filepath.FromSlash(name)
		ok, _ := filepath.Match(glob, name) // Open has checked the patterns
		return ok || glob == name
	})
}

func hidden(path string) bool { return strings.HasPrefix(filepath.Base(path), ".") }

func resolve(dir, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(dir, path)
}

// patternOf is resolve for a pattern.
func patternOf(dir, glob string) string { return resolve(quote(dir), glob) }

// quote makes dir a pattern that matches dir alone.
func quote(dir string) string {
	var b strings.Builder
	for _, r := range dir {
		if strings.ContainsRune(meta+`\`, r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}

// check reports why a file cannot be opened.
func check(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return &irregular{path: path, mode: info.Mode()}
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return f.Close()
}

// nearest returns the existing file whose name is most like that of path.
func nearest(path string) (string, bool) {
	entries, err := os.ReadDir(filepath.Dir(path))
	if errors.Is(err, fs.ErrNotExist) {
		return nearest(filepath.Dir(path))
	}
	var candidates []string
	for _, e := range entries {
		candidates = append(candidates, e.Name())
	}
	name, ok := names.Nearest(filepath.Base(path), candidates)
	return filepath.Join(filepath.Dir(path), name), ok
}
