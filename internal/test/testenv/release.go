package testenv

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// FirstFormatRelease is the commit of the last release that wrote store format 1.
const FirstFormatRelease = "7c4376b5"

// BuildRelease builds tridentd from a commit, and returns its path.
func BuildRelease(t testing.TB, commit string) string {
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	const script = `git -C "$1" archive "$2" | tar -x && go build -buildvcs=false -o released ./cmd/tridentd`
	cmd := exec.CommandContext(t.Context(), "sh", "-c", script, "sh", root, commit)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", commit, err, out)
	}
	return filepath.Join(dir, "released")
}
