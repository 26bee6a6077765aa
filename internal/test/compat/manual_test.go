//go:build !record

package compat

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// manuals returns the entries of every release's manualFile that have one of the extensions. Their names begin with
// the release.
func manuals(t *testing.T, extensions ...string) (files []txtar.File) {
	t.Helper()
	for _, r := range releases {
		for _, file := range txtar.Parse(readFile(t, r.path(manualFile))).Files {
			if slices.Contains(extensions, path.Ext(file.Name)) {
				name := r.commit + "/" + file.Name
				files = append(files, txtar.File{Name: name, Data: withSettings(t, name, file.Data)})
			}
		}
	}
	if len(files) == 0 {
		t.Fatalf("no manual has an entry that ends in %s", extensions)
	}
	return files
}

// withCorrections returns the text of a page with the output that later releases have corrected.
func withCorrections(page txtar.File) string {
	if page.Name == "5435f998/README.md" { // a sum of numeric(12,2) now has that scale
		return strings.Replace(string(page.Data), "1      5\n", "1   5.00\n", 1)
	}
	return string(page.Data)
}

// The commands of each page print what the page shows.
func TestPagesOfTheManuals(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	check(t, err)
	bin := t.TempDir()
	check(t, os.Symlink(self, filepath.Join(bin, "tridentd")))
	env := []string{
		"PATH=" + bin + string(os.PathListSeparator) + os.Getenv("PATH"),
		programVar + "=tridentd", "TRIDENTD_DATA_DIR=", "GORACE=atexit_sleep_ms=0",
	}
	for _, page := range manuals(t, ".md") {
		t.Run(page.Name, func(t *testing.T) {
			t.Parallel()
			s := &e2e.Terminal{T: t, Dir: t.TempDir()}
			s.FollowText(withCorrections(page), "", s.Shell(env))
		})
	}
}

// These files need servers or input that their pages do not show, so they run in memory, on an empty batch.
func TestPipelineFilesOfTheManuals(t *testing.T) {
	t.Parallel()
	for _, file := range manuals(t, ".sql", ".yaml") {
		t.Run(file.Name, func(t *testing.T) {
			p, err := manualPipeline(file)
			check(t, err)
			if txid := enginetest.Run(t, engine.FromSpec(p), enginetest.Input{}).Txid(); txid != 1 {
				t.Errorf("the last txid is %d, want 1", txid)
			}
		})
	}
}
