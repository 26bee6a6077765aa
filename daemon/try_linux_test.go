package daemon_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"testing"
)

// unitedRow returns a pattern for the final row of United Airlines, as an independent program has computed it.
func unitedRow(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../examples/flights/testdata/by_carrier.json")
	if err != nil {
		t.Fatal(err)
	}
	var rows []map[string]any
	if err := json.Unmarshal(text, &rows); err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		if row["carrier"] == "UA" {
			return fmt.Sprintf(`UA +%v +%v +%v\n`, row["flights"], row["late"], row["worst"])
		}
	}
	t.Fatal("by_carrier.json has no row for UA")
	return ""
}

// The other test passes a binary to scripts/try, because compiling one takes minutes. This one compiles a package that
// has no imports, and loads those of the daemon.
func TestTryScriptHasValidBuildSettings(t *testing.T) {
	t.Parallel()
	const build = "set -e; . scripts/quick-build.sh; go build unicode/utf8; go list -deps ./cmd/tridentd >/dev/null"
	cmd := exec.CommandContext(t.Context(), "bash", "-c", build)
	cmd.Dir = ".."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
}

func TestTryScriptKillsResumesAndVerifies(t *testing.T) {
	t.Parallel()
	const partialRow = `UA +\d{1,3} `
	want := regexp.MustCompile(`(?s)kill -9.*` + partialRow + `.*` + unitedRow(t) + `.*,27004\).*27,004 records: .* equal.*try next`)
	dir := t.TempDir() + "/my files"
	otherData := t.TempDir()
	for range 2 { // it can be repeated
		cmd := exec.CommandContext(t.Context(), "../scripts/try")
		cmd.Env = append(os.Environ(), "TRIDENTD=tridentd", "TRY_DIR="+dir, "TRIDENTD_DATA_DIR="+otherData)
		out, err := cmd.CombinedOutput()
		if err != nil || !want.Match(out) {
			t.Fatalf("error %v, want output like %s:\n%s", err, want, out)
		}
	}
	if entries, err := os.ReadDir(otherData); err != nil || len(entries) > 0 {
		t.Errorf("the user's own data directory has %v (%v)", entries, err)
	}
}
