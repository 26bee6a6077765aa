//go:build realzk

package zookeeper_test

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// TestRestoreUnderARecord: after a restore ZooKeeper's record is ahead. The refusal names the step that is missing before all
// others, and with it the pipeline goes on from what was restored.
func TestRestoreUnderARecord(t *testing.T) {
	t.Parallel()
	z := testenv.ZooKeeper(t)
	chroot := z.Chroot(t, "restored")
	settings := fmt.Sprintf("servers: %q, chroot: %s", z.Addr, chroot)
	j := e2e.NewJob(t, nil, generated(500, 0, settings))
	j.Run(0)
	j.Must(0, "savepoint", "create", "--name", "s")
	restored := j.CommittedTxid()
	j.Put("pipeline.yaml", generated(800, 0, settings))
	j.Run(0)
	j.Must(0, "savepoint", "restore", "s", "--replace")

	log := j.Refused(4, "ahead of the store")
	if !regexp.MustCompile(`(?s)offsets export .*--to zookeeper.*--data.*restore a savepoint`).MatchString(log) {
		t.Errorf("the export isn't what is named first\n%s", log)
	}
	if got := j.CommittedTxid(); got != restored {
		t.Errorf("txid %d, restored was %d", got, restored)
	}
	j.Must(0, "offsets", "export", "--to", "zookeeper")
	j.Run(0)
	r := recordAt(t, z.Conn(t), chroot+"/trident/words")
	if r.total() != 800 || r.Committed.Txid != j.CommittedTxid() || numberIn(j, "counts") != "800" {
		t.Errorf("the record is %+v, %s are counted", r, numberIn(j, "counts"))
	}
}
