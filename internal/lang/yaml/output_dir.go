package yaml

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/embedded"
)

// writtenPaths returns the settings that name a local file or directory which the pipeline writes. Some may be nil.
func writtenPaths(root *node) []*node {
	targets := []*node{root.get("dead_letters")}
	for _, section := range []*node{root.get("sinks"), root.get("states")} {
		for i := 0; section != nil && i < len(section.keys); i++ {
			targets = append(targets, section.get(section.keys[i]))
		}
	}
	paths := []*node{root.get("savepoints").get("to")}
	for _, t := range targets {
		paths = append(paths, t.get("file").get("dir"), t.get("sqlite").get("path"))
	}
	return paths
}

// redirectOutput resolves the relative paths that the pipeline writes against the output directory, if one is set. A
// path that exists next to the pipeline file stays there, so that setting the variable never abandons earlier output.
func redirectOutput(root *node, env func(string) (string, bool), dir string) error {
	output, _ := env(embedded.OutputDirVariable)
	if output == "" {
		return nil
	}
	output, err := filepath.Abs(output)
	if err != nil {
		return err
	}
	for _, n := range writtenPaths(root) {
		if n.str() == "" || filepath.IsAbs(n.text) || bucket.IsURL(n.text) {
			continue
		}
		if _, err := os.Lstat(filepath.Join(dir, n.text)); errors.Is(err, fs.ErrNotExist) {
			n.text, n.exact = filepath.Join(output, n.text), false
		}
	}
	return nil
}
