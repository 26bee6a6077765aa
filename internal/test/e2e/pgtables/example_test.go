//go:build realsql

package pgtables_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestPostgresExamplePrintsWhatItsPageShows(t *testing.T) {
	t.Parallel()
	root, err := testenv.Root()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(root, "examples", "postgres")
	page, err := os.ReadFile(filepath.Join(dir, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "run"))
	cmd.Env = append(os.Environ(), "TRIDENTD=tridentd")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	_, got, _ := strings.Cut(string(out), "Starting tridentd.")
	_, want, _ := strings.Cut(string(page), "```text")
	want, _, _ = strings.Cut(want, "```")
	if want == "" || !slices.Equal(strings.Fields(got), strings.Fields(want)) {
		t.Errorf("the example prints\n%s\nand its page shows\n%s", out, want)
	}
}
