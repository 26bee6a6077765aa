package compat

import (
	"strings"
	"testing"
)

// faultPrefix begins the names of the fixtures that hold a wrong result of their release. Their archives in
// testdata/cases say which. A correction may change what they compute from now on, so each has its own tests for that.
const faultPrefix = "fault-"

// stoppedFaults has the error of each store whose start is refused. Other tests follow their remedies.
var stoppedFaults = map[string]string{
	"5435f998/fault-float-sum":        "value out of range: overflow",
	"5435f998/fault-recorded-queries": "value out of range: overflow",
	"5435f998/fault-window-name":      "window w is already defined",
	"d8447103/fault-sink-keys":        "the keys in the destination would change",
}

// A store with wrong results opens with its rows and takes more input. If its start is refused, it stays as it was.
func TestStoresWithWrongResultsOpenAndResume(t *testing.T) {
	t.Parallel()
	for _, name := range fixtures(t, faultPrefix) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, name)
			if cause, stops := stoppedFaults[name]; stops {
				w.checkRefused(cause)
				return
			}
			w.expectUnreadableUntilUpgraded()
			w.replay()
			w.checkRows()
			w.resume()
			w.replay()
		})
	}
}

// expectUnreadableUntilUpgraded gives the views that may lack rows today's error, which names the upgrade.
func (w *workspace) expectUnreadableUntilUpgraded() {
	for view := range w.Failing {
		w.Failing[view] = "has not been upgraded yet"
	}
}

// checkRefused checks that a run fails with the cause, and leaves the rows and the ledger as they were.
func (w *workspace) checkRefused(cause string) {
	w.t.Helper()
	log, err := w.command(strings.Fields(runLine)...).CombinedOutput()
	if err == nil || !strings.Contains(string(log), cause) {
		w.t.Errorf("the run ends with %v, want %q:\n%s", err, cause, log)
	}
	// The pipeline's file may be what is refused.
	w.Stored["command ledger --data "+dataDir+" --format json"] = w.Stored[ledgerTable]
	delete(w.Stored, ledgerTable)
	w.checkRows()
}
