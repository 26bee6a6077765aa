package compat

import (
	"regexp"
	"strings"
)

// blame matches the causes that a replay gives if the user's functions or disk are at fault.
var blame = regexp.MustCompile(`isn't pure|by hand|damaged|corrupt`)

// mayDiffer reports whether today's rules may compute the fixture's batches differently than its release did.
func (w *workspace) mayDiffer() bool {
	commit, name, _ := strings.Cut(w.name, "/")
	isEarly := commit == firstRelease.commit || commit == secondRelease.commit
	return isEarly || strings.HasPrefix(name, faultPrefix) || correctedBatches[w.name] != ""
}

// replay checks that the ledger verifies, and returns what verify does. If the batches may differ, the report may
// instead say that an earlier release recorded them.
func (w *workspace) replay() (counts string, verified bool) {
	w.t.Helper()
	cmd := w.command("replay", "PIPELINE", "--verify")
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if cmd.Run() == nil {
		counts, _, _ = strings.Cut(stdout.String(), ":")
		return counts, true
	}
	w.checkDifference(stdout.String() + stderr.String())
	return "", false
}

// checkDifference checks the report of a command whose replay has failed.
func (w *workspace) checkDifference(report string) {
	w.t.Helper()
	switch {
	case !w.mayDiffer():
		w.t.Errorf("the replay fails:\n%s", report)
	case !strings.Contains(report, "an earlier release"):
		w.t.Errorf("the replay fails, and does not say that an earlier release recorded the batch:\n%s", report)
	case blame.MatchString(report):
		w.t.Errorf("the replay blames the user:\n%s", report)
	}
}
