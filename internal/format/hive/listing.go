package hive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/filetree"
)

// markers match the names under which writers keep uncommitted output and their own records. Each has an underscore.
var markers = []string{
	"_temporary", "_SUCCESS", "*._COPYING_", "*_$folder$", "__magic*", // Hadoop
	"_tmp.*", "_task_tmp.*", // Hive
	streamLog, "_started_[0-9]*", "_committed_[0-9]*", "_committed_vacuum*", "_delta_log", // Spark
	"_metadata", "_common_metadata", // Parquet
	"_manifest", // the file sink
}

func isMarker(name string) bool {
	return strings.Contains(name, "_") && slices.ContainsFunc(markers, func(pattern string) bool {
		ok, _ := filepath.Match(pattern, name) // the patterns are valid
		return ok
	})
}

// Skips reports whether a pattern leaves out a path that it matches, because a wildcard stands for a marker or for a
// name that begins with a dot. A part of the pattern that itself begins with the dot or the underscore asks for such
// names. The path may have further directories in front.
func Skips(pattern, path string) bool {
	pattern = filepath.Clean(pattern)
	for ; pattern != filepath.Dir(pattern); pattern, path = filepath.Dir(pattern), filepath.Dir(path) {
		part, name := filepath.Base(pattern), filepath.Base(path)
		asked := part == name || part[0] == '.' || part[0] == '_'
		if !asked && (name[0] == '.' || isMarker(name)) {
			return true
		}
	}
	return false
}

// isHidden is Spark's rule for the entries of a table's directory.
func isHidden(name string) bool {
	return name[0] == '.' || name[0] == '_' && !strings.Contains(name, "=") || isMarker(name)
}

// ErrLog says that a directory has a log which decides which of its files are part of the table, and which Files cannot
// read.
var ErrLog = errors.New("without the table's log, replaced and uncommitted files would be read too")

// logs has the formats whose logs are not supported, by the name of the log.
var logs = map[string]string{"_delta_log": "Delta Lake", ".hoodie": "Hudi", icebergLog: "Iceberg"}

// The directories of an Iceberg table.
const (
	icebergLog  = "metadata"
	icebergData = "data"
)

// hasLog reports whether a directory has the named log. Iceberg's has an ordinary name, so its content decides.
func hasLog(tree filetree.Tree, dir, name string) bool {
	log := filepath.Join(dir, name)
	if name != icebergLog {
		_, err := tree.Stat(log)
		return err == nil
	}
	entries, _ := tree.ReadDir(log) // a directory that cannot be listed is not a log
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return icebergVersion.MatchString(e.Name()) })
}

var icebergVersion = regexp.MustCompile(`^v?\d.*\.metadata\.json(\.gz)?$`)

// Files returns the paths of the data files in a directory and below it. It follows symbolic links.
func Files(tree filetree.Tree, dir string) ([]string, error) {
	l := listing{tree: tree}
	err := l.add(dir, nil)
	return l.files, err
}

type listing struct {
	tree  filetree.Tree
	files []string
}

// add adds a file, or the files of a directory. What a writer removes meanwhile is left out.
func (l *listing) add(path string, ancestors []os.FileInfo) error {
	info, err := l.tree.Stat(path)
	switch {
	case err != nil:
		return unlessGone(err)
	case info.Mode().IsRegular():
		l.files = append(l.files, path)
		return nil
	case !info.IsDir(), slices.ContainsFunc(ancestors, func(a os.FileInfo) bool { return os.SameFile(a, info) }):
		return nil
	}
	entries, err := l.tree.ReadDir(path)
	if err != nil {
		return unlessGone(err)
	}
	first, streamed := len(l.files), false
	for _, entry := range entries {
		switch name := entry.Name(); {
		case logs[name] != "" && hasLog(l.tree, path, name):
			return fmt.Errorf("%s is a table of %s: %w", path, logs[name], ErrLog)
		case name == streamLog:
			streamed = true
		case isHidden(name):
		case entry.Type().IsRegular():
			l.files = append(l.files, filepath.Join(path, name))
		default:
			if err := l.add(filepath.Join(path, name), append(ancestors, info)); err != nil {
				return err
			}
		}
	}
	if streamed {
		return l.dropUncommitted(first, filepath.Join(path, streamLog))
	}
	return nil
}

// dropUncommitted removes from l.files[first:] the files that the log of a streaming sink does not list.
func (l *listing) dropUncommitted(first int, log string) error {
	committed, err := committedNames(l.tree, log)
	kept := slices.DeleteFunc(l.files[first:], func(file string) bool { return !committed[filepath.Base(file)] })
	l.files = l.files[:first+len(kept)]
	return err
}

func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
