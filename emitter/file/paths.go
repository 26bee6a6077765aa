package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// location says where a file is.
type location struct {
	name string // as the source's paths spell it, with slashes
	path string // where to open it
}

// found is a file that a source's paths name.
type found struct {
	location
	listed  int         // the index of the first path that covers it
	named   bool        // it is named explicitly and not by a pattern, so it must exist
	skipped bool        // see hive.Skips and hive.Uncommitted
	info    os.FileInfo // nil if it does not exist
	kin     kinship
	like    string // the log that its name resembles, if the paths do not name it
}

const meta = "*?["

func checkPattern(g string) error {
	switch {
	case g == "":
		return configuration(errors.New("an empty path"), "give each path a name")
	case strings.Contains(g, "**"):
		return configuration(fmt.Errorf("path %q: ** isn't supported", g),
			"name the directory to read all files below it, or write one pattern for each depth, such as dir/*/*.csv")
	}
	if _, err := filepath.Match(g, ""); err != nil {
		return configuration(fmt.Errorf("path %q: %w", g, err), `close the bracket, or write \[ for the character itself`)
	}
	return nil
}

// expand returns the files that the globs currently match, in partition order. A file that would be skipped is included
// if keep returns true for its name. keep may be nil.
func expand(tree filetree.Tree, dir string, globs []string, keep func(name string) bool) ([]found, error) {
	var all []found
	seen := map[string]bool{} // by path: a file that two globs name is one partition
	for i, g := range globs {
		files, err := filesOf(tree, dir, g)
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			wanted := !f.skipped || keep != nil && keep(f.name)
			if wanted && !seen[f.path] {
				seen[f.path] = true
				f.listed = i
				all = append(all, f)
			}
		}
	}
	sorting.Sort(all, func(a, b found) int { return strings.Compare(a.name, b.name) })
	return all, nil
}

// filesOf returns the files of one of a source's paths, which is a directory, a file or a pattern.
func filesOf(tree filetree.Tree, dir, glob string) ([]found, error) {
	path := resolve(dir, glob)
	if isDataDirectory(tree, dir, glob) {
		paths, err := hive.Files(tree, path)
		if err != nil {
			return nil, listingError(err)
		}
		return regularFiles(tree, dir, glob, paths)
	}
	if _, err := tree.Lstat(path); err == nil || !strings.ContainsAny(glob, meta) {
		info, _ := tree.Stat(path) // check reports the error
		return []found{{location: location{filepath.ToSlash(filepath.Clean(glob)), path}, named: true, info: info}}, nil
	}
	paths, err := tree.Glob(patternOf(dir, glob))
	if err != nil {
		return nil, configuration(err, "correct the pattern")
	}
	paths = slices.DeleteFunc(paths, func(path string) bool { return hidden(path) && !hidden(glob) })
	files, err := regularFiles(tree, dir, glob, paths)
	for i := range files {
		files[i].skipped = files[i].skipped || hive.Skips(glob, files[i].path)
	}
	return files, err
}

// isDataDirectory reports whether a path names a directory other than the pipeline's own, which also holds the
// pipeline's file and its store.
func isDataDirectory(tree filetree.Tree, dir, glob string) bool {
	info, err := tree.Stat(resolve(dir, glob))
	if err != nil || !info.IsDir() {
		return false
	}
	own, err := tree.Stat(resolve(dir, "."))
	return err != nil || !os.SameFile(info, own)
}

// listingError classifies an error of package hive.
func listingError(err error) error {
	if errors.Is(err, hive.ErrLog) {
		return configuration(err, "export the table to plain files; if rows are only ever appended and its files are "+
			"never compacted, name them with a pattern")
	}
	if _, isClassified := errors.AsType[*batch.Error](err); isClassified {
		return err
	}
	return location{}.classify("open", batch.Partition{}, batch.NoOffset, err)
}

// regularFiles describes the regular files among the paths that were found for a glob.
func regularFiles(tree filetree.Tree, dir, glob string, paths []string) (files []found, _ error) {
	uncommitted, err := hive.Uncommitted(tree, paths)
	if err != nil {
		return nil, listingError(err)
	}
	for _, path := range paths {
		info, err := tree.Stat(path)
		if err != nil || !info.Mode().IsRegular() {
			continue
		}
		name := path
		if !filepath.IsAbs(glob) {
			if name, err = filepath.Rel(filepath.Join(dir, "."), path); err != nil {
				return nil, configuration(err, "correct the pattern")
			}
		}
		files = append(files, found{location: location{filepath.ToSlash(name), path}, skipped: uncommitted[path], info: info})
	}
	return files, nil
}

// matches reports whether the source's paths cover a file, which need not exist and may be one that they skip.
func (s Source) matches(name string) bool { return s.pathOf(name) >= 0 }

// pathOf returns the index of the first path that covers a file, or -1.
func (s Source) pathOf(name string) int {
	return slices.IndexFunc(s.globs, func(glob string) bool {
		glob, name := filepath.Clean(glob), filepath.FromSlash(name)
		ok, _ := filepath.Match(glob, name) // Open has checked the patterns
		return ok || glob == name || strings.HasPrefix(name, glob+string(filepath.Separator))
	})
}

func hidden(path string) bool { return strings.HasPrefix(filepath.Base(path), ".") }

func resolve(dir, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(dir, path)
}

// patternOf resolves a pattern against dir, and escapes any wildcards in dir.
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
func check(tree filetree.Tree, path string) error {
	info, err := tree.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return &irregular{path: path, mode: info.Mode()}
	}
	f, err := tree.Open(path)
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
