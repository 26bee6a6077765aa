//go:build realkafka && realsql

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// The scenarios check their own totals. Speed is not asserted.
func TestOutsideJournalAndFailover(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it builds a second commit and starts several servers; set %s=1", testenv.FullVar)
	}
	root, err := testenv.Root()
	if err != nil {
		t.Fatal(err)
	}
	report := filepath.Join(t.TempDir(), "report.json")
	cmd := exec.CommandContext(t.Context(), "go", "run", ".", "-root", root, "-json", report,
		"-n", "20000", "-keys", "5000", "-rounds", "1", "-baseline", "HEAD", "outside", "journal", "failover")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var r Report
	text, err := os.ReadFile(report)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil || len(r.Rows) != 7 || len(r.Goals) != 4 {
		t.Errorf("%v: %d rows and %d goals, want 7 and 4", err, len(r.Rows), len(r.Goals))
	}
}
