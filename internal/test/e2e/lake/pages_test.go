//go:build realiceberg

package lake_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// read returns the absolute path of a file of the repository, and its content.
func read(t *testing.T, name string) (path, text string) {
	t.Helper()
	root, err := testenv.Root()
	if err != nil {
		t.Fatal(err)
	}
	path = filepath.Join(root, name)
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return path, string(content)
}

func TestTheREADME(t *testing.T) {
	t.Parallel()
	_, page := read(t, "README.md")
	_, section, _ := strings.Cut(page, "\n## Into Iceberg\n")
	section, _, _ = strings.Cut(section, "\n## ")
	python, _ := read(t, "scripts/pyiceberg")
	term := &e2e.Terminal{T: t, Dir: t.TempDir()}
	term.FollowText(section, "", func(command string) string {
		return term.Shell(nil)(`python() { "` + python + `" "$@"; }; ` + command)
	})
}

func TestTheExamplePrintsWhatItsPageShows(t *testing.T) {
	t.Parallel()
	script, _ := read(t, "examples/lake/run")
	cmd := exec.CommandContext(t.Context(), script)
	cmd.Env = append(os.Environ(), "TRIDENTD=tridentd")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	_, page := read(t, "examples/lake/README.md")
	_, got, _ := strings.Cut(string(out), "Starting PostgreSQL.")
	_, want, _ := strings.Cut(page, "```text")
	want, _, _ = strings.Cut(want, "```")
	if want == "" || !slices.Equal(strings.Fields(got), strings.Fields(want)) {
		t.Errorf("the example prints\n%s\nand its page shows\n%s", out, want)
	}
}
