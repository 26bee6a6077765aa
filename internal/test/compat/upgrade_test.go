//go:build realsql && !record

package compat

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// An archive cannot hold a replication slot, so the fixture postgres-source resumes with a resync. This test upgrades
// from the release's own program, on one server.
func TestAnUpgradeKeepsTheReplicationSlot(t *testing.T) {
	if !testenv.Full() {
		t.Skip("builds the release: runs with TRIDENTD_TEST_FULL=1, which scripts/test --full sets")
	}
	last := releases[len(releases)-1].commit
	w := &workspace{t: t, root: t.TempDir(), env: []string{"ON_GAP=stop"}}
	w.executable = testenv.BuildRelease(t, last)
	w.follow(time.Unix(0, 0))

	w.executable = ""
	w.checkRows()
	execPostgres(t, followedChanges)
	if _, log := w.exits(0, runLine); strings.Contains(log, "copied") {
		t.Errorf("the upgrade copied a table:\n%s", log)
	}
	want := unpack(t, last+"/postgres-source").Resumed
	for _, table := range []string{"state overdue", "state shares", "state visitors", indexedRead} {
		if d := difference(w.read(table), want[table], nil); d != "" {
			t.Errorf("%s: %s", table, d)
		}
	}
	w.verify()
}
