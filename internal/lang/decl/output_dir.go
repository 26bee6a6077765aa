package decl

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// writtenPaths returns the settings that name a local file or directory which the pipeline writes. Some may be nil.
func writtenPaths(root *setting.Node) []*setting.Node {
	targets := []*setting.Node{root.Get("dead_letters")}
	for _, section := range []*setting.Node{root.Get("sinks"), root.Get("states")} {
		for i := 0; section != nil && i < len(section.Keys); i++ {
			targets = append(targets, section.Get(section.Keys[i]))
		}
	}
	paths := []*setting.Node{root.Get("savepoints").Get("to")}
	for _, t := range targets {
		paths = append(paths, t.Get("file").Get("dir"), t.Get("sqlite").Get("path"), t.Get("iceberg").Get("catalog"))
	}
	return paths
}

// RedirectOutput resolves the relative paths that the pipeline writes against the output directory, if one is set. A
// path that exists next to the pipeline file stays there, so that setting the variable never abandons earlier output.
func RedirectOutput(root *setting.Node, env func(string) (string, bool), dir string) error {
	output, _ := env(cmdline.OutputDirVariable)
	if output == "" {
		return nil
	}
	output, err := filepath.Abs(output)
	if err != nil {
		return err
	}
	for _, n := range writtenPaths(root) {
		if n.Str() == "" || filepath.IsAbs(n.Text) || bucket.IsURL(n.Text) {
			continue
		}
		if _, err := os.Lstat(filepath.Join(dir, n.Text)); errors.Is(err, fs.ErrNotExist) {
			n.Text, n.Exact = filepath.Join(output, n.Text), false
		}
	}
	return nil
}
