package hive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tridentd/tridentd/internal/base/filetree"
)

// On Databricks, a job N writes its files in place, with -tid-N- in their names. In each directory, it first creates
// _started_N. To commit, it creates _committed_N, which lists the files that it has added and those that they replace.

var (
	jobFile   = regexp.MustCompile(`-tid-(\d+)-`)
	jobMarker = regexp.MustCompile(`^_(started|committed)_(\d+)$`)
)

// Uncommitted returns the files among paths that a job has not committed, or that a later job has replaced.
func Uncommitted(tree filetree.Tree, paths []string) (map[string]bool, error) {
	byDir := map[string]*jobs{}
	for _, path := range paths {
		dir, name := filepath.Split(path)
		if byDir[dir] != nil || !jobFile.MatchString(name) {
			continue
		}
		byDir[dir] = &jobs{marked: map[string]bool{}, added: map[string]bool{}, removed: map[string]bool{}}
		if err := byDir[dir].read(tree, filepath.Clean(dir)); err != nil {
			return nil, err
		}
	}
	uncommitted := map[string]bool{}
	for _, path := range paths {
		if dir, name := filepath.Split(path); byDir[dir] != nil && byDir[dir].excludes(name) {
			uncommitted[path] = true
		}
	}
	return uncommitted, nil
}

// jobs is what the markers of one directory say.
type jobs struct {
	marked         map[string]bool // the jobs with a marker; old markers are removed, so all other jobs have committed
	added, removed map[string]bool // by the name of the file
}

func (j *jobs) excludes(name string) bool {
	job := jobFile.FindStringSubmatch(name)
	return j.removed[name] || job != nil && j.marked[job[1]] && !j.added[name]
}

func (j *jobs) read(tree filetree.Tree, dir string) error {
	entries, err := tree.ReadDir(dir)
	if err != nil {
		return unlessGone(err)
	}
	for _, entry := range entries {
		marker := jobMarker.FindStringSubmatch(entry.Name())
		if marker == nil {
			continue
		}
		j.marked[marker[2]] = true
		if marker[1] != "committed" {
			continue
		}
		if err := j.readCommit(tree, filepath.Join(dir, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

func (j *jobs) readCommit(tree filetree.Tree, path string) error {
	text, err := tree.ReadFile(path)
	if err != nil {
		return unlessGone(err)
	}
	var commit struct {
		Added   []string `json:"added"`
		Removed []string `json:"removed"`
	}
	err = json.NewDecoder(bytes.NewReader(text)).Decode(&commit)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // it is being written
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %w", path, err, ErrLog)
	}
	for _, name := range commit.Added {
		j.added[name] = true
	}
	for _, name := range commit.Removed {
		j.removed[name] = true
	}
	return nil
}

// DirsOf returns the directory of a file, and those above it up to that of its table.
func DirsOf(file string) []string {
	dir := filepath.Dir(file)
	if strings.Contains(filepath.Base(dir), "=") {
		return append([]string{dir}, DirsOf(dir)...)
	}
	return []string{dir}
}

// IsJobOutput reports whether a file is named as by Spark or Hadoop, or is in a table with their marker of success.
func IsJobOutput(tree filetree.Tree, file string) bool {
	return strings.HasPrefix(filepath.Base(file), "part-") || HasSucceeded(tree, TableOf(file))
}

// TableOf returns the directory of a file's table.
func TableOf(file string) string {
	dirs := DirsOf(file)
	return dirs[len(dirs)-1]
}

// HasSucceeded reports whether a table has the marker that a job writes last.
func HasSucceeded(tree filetree.Tree, table string) bool {
	_, err := tree.Stat(filepath.Join(table, "_SUCCESS"))
	return err == nil
}
