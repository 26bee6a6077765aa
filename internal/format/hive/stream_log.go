package hive

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/filetree"
)

// streamLog is the directory in which Spark's streaming sink lists its committed files. That sink writes files in place,
// so those of unfinished and failed tasks lie among them. The log has a file N for each batch, or N.compact if that
// also covers all earlier batches.
const streamLog = "_spark_metadata"

// committedNames returns the names of the files that a log lists. The directories do not matter: each name has a UUID,
// and the table may have been moved.
func committedNames(tree filetree.Tree, log string) (map[string]bool, error) {
	entries, err := tree.ReadDir(log)
	if err != nil {
		return nil, err
	}
	batches := map[int]string{}
	for _, entry := range entries {
		if n, err := strconv.Atoi(strings.TrimSuffix(entry.Name(), ".compact")); err == nil {
			batches[n] = filepath.Join(log, entry.Name())
		}
	}
	names := map[string]bool{}
	for _, n := range slices.Backward(slices.Sorted(maps.Keys(batches))) {
		if err := addCommitted(tree, names, batches[n]); err != nil {
			return nil, err
		}
		if strings.HasSuffix(batches[n], ".compact") {
			break
		}
	}
	return names, nil
}

// addCommitted adds the names in one file of the log, which has a version and then a line of JSON for each data file.
func addCommitted(tree filetree.Tree, names map[string]bool, file string) error {
	text, err := tree.ReadFile(file)
	if err != nil {
		return err
	}
	version, lines, _ := bytes.Cut(text, []byte("\n"))
	if string(version) != "v1" {
		return fmt.Errorf("%s does not begin with v1: %w", file, ErrLog)
	}
	for line := range bytes.Lines(lines) {
		var entry struct {
			Path string `json:"path"`
		}
		if err := json.Unmarshal(line, &entry); err != nil {
			return fmt.Errorf("%s: %w: %w", file, err, ErrLog)
		}
		names[unescape(path.Base(entry.Path))] = true
	}
	return nil
}

// LogOf returns the log that decides which files of a directory belong to its table, or "".
func LogOf(tree filetree.Tree, dir string) string {
	for _, name := range append(slices.Sorted(maps.Keys(logs)), streamLog) {
		if hasLog(tree, dir, name) {
			return filepath.Join(dir, name)
		}
	}
	return ""
}

// IsPart reports whether a directory holds only a part of a table, so that the log and the markers are further up.
func IsPart(tree filetree.Tree, dir string) bool {
	name := filepath.Base(dir)
	return strings.Contains(name, "=") || name == icebergData && hasLog(tree, filepath.Dir(dir), icebergLog)
}
