package compat

import (
	"strings"
	"testing"
)

// faultPrefix begins the names of the fixtures that hold a wrong result of their release. Their archives in
// testdata/cases say which. A correction may change what they compute from now on, so each has its own tests for that.
const faultPrefix = "fault-"

// Whatever a correction does, a store with wrong results opens with its rows, and resumes without a migration.
func TestStoresWithWrongResultsOpenAndResume(t *testing.T) {
	t.Parallel()
	for _, name := range fixtures(t, faultPrefix) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, name)
			w.checkVerifiesOrNamesCorrection()
			w.checkRows()
			w.do(runLine)
		})
	}
}

// checkVerifiesOrNamesCorrection checks that a replay reproduces the ledger, or blames a correction for the difference.
func (w *workspace) checkVerifiesOrNamesCorrection() {
	w.t.Helper()
	report, err := w.command("replay", "PIPELINE", "--verify").CombinedOutput()
	if err != nil && !strings.Contains(string(report), "this release corrects") {
		w.t.Errorf("replay --verify fails (%v), and names no correction:\n%s", err, report)
	}
}
