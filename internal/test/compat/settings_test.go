package compat

import (
	"bytes"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

// settingsDir has a file for each changed default that recorded pipelines depend on. It lists the edits that the
// changelog tells their users to make.
const settingsDir = "testdata/settings"

// settingEdit adds a setting to recorded pipelines.
type settingEdit struct {
	// In has patterns of "RELEASE/FILE". FILE is the base name of a pipeline file, or the name of an entry of a manual.
	In []string `yaml:"in"`
	// Until is the last release with the old default. The patterns do not match the files of later ones.
	Until string `yaml:"until"`
	// From must occur in each of those files. Every occurrence is replaced.
	From string `yaml:"from"`
	To   string `yaml:"to"`
}

// withSettings returns a recorded file with the settings that keep its meaning under today's defaults.
func withSettings(t *testing.T, name string, content []byte) []byte {
	t.Helper()
	for _, edit := range settingEdits(t) {
		if !edit.appliesTo(t, name) {
			continue
		}
		if !bytes.Contains(content, []byte(edit.From)) {
			t.Fatalf("%s does not contain %q, which a file in %s replaces", name, edit.From, settingsDir)
		}
		content = bytes.ReplaceAll(content, []byte(edit.From), []byte(edit.To))
	}
	return content
}

func settingEdits(t *testing.T) (all []settingEdit) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(settingsDir, "*.yaml"))
	check(t, err)
	for _, file := range files {
		var edits []settingEdit
		check(t, yaml.UnmarshalWithOptions(readFile(t, file), &edits, yaml.Strict()))
		all = append(all, edits...)
	}
	return all
}

func (e settingEdit) appliesTo(t *testing.T, name string) bool {
	t.Helper()
	commit, _, _ := strings.Cut(name, "/")
	if releaseIndex(t, commit) > releaseIndex(t, e.Until) {
		return false
	}
	for _, pattern := range e.In {
		matches, err := path.Match(pattern, name)
		check(t, err)
		if matches {
			return true
		}
	}
	return false
}

// releaseIndex returns the position of a commit in releases.
func releaseIndex(t *testing.T, commit string) int {
	t.Helper()
	i := slices.IndexFunc(releases, func(r *release) bool { return r.commit == commit })
	if i < 0 {
		t.Fatalf("%q is not a release", commit)
	}
	return i
}
