package kafka_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// checkUnreplayable checks that a verification says what can't be read again, and that it leaves the counts alone.
func checkUnreplayable(j *e2e.Job, words ...string) {
	j.T.Helper()
	before := queryState(j, "counts")
	code, said := j.Verify()
	if code != 1 {
		j.T.Errorf("exit %d, want 1\n%s", code, said)
	}
	for _, w := range words {
		if !strings.Contains(said, w) {
			j.T.Errorf("the error doesn't say %q:\n%s", w, said)
		}
	}
	if after := queryState(j, "counts"); after != before {
		j.T.Errorf("counts were %q and are %q", before, after)
	}
}

func queryState(j *e2e.Job, state string) string {
	j.T.Helper()
	code, out, errs := j.Command("query", state, "--format", "csv")
	if code != 0 {
		j.T.Fatalf("query: exit %d\n%s", code, errs)
	}
	return out
}

// TestCompactionInsideARange: what compaction took out of a recorded range can't be verified any more; that is no
// difference in the results.
func TestCompactionInsideARange(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1, "cleanup.policy", "compact")
	for key := range strings.FieldsSeq("a b c x d") {
		produceKeyed(b, key)
	}
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	if code, said := j.Verify(); code != 0 || !strings.Contains(said, "5 records") {
		t.Fatalf("exit %d\n%s", code, said)
	}
	for key := range strings.FieldsSeq("x x") {
		produceKeyed(b, key)
	}
	b.Fake.Compact() // 3 is gone
	checkUnreplayable(j, "cannot be re-read", "lines/t-0", "[0,5)")
	j.Run(0)
	j.Holds("counts", "a,7")
}

// deletedRecords: as with compaction, for records that retention has deleted.
func deletedRecords(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Produce("t", strings.Fields("a b a a b a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	if code, said := j.Verify("--procs", "1"); code != 0 || !strings.Contains(said, "6 records") {
		t.Fatalf("exit %d\n%s", code, said)
	}
	b.DeleteBelow("t", 2)
	checkUnreplayable(j, "lines/t-0", "[0,6)")
	j.Holds("counts", "a,4", "b,2")
	if code, _, said := j.Command("migrate", "--rebuild", "counts", "--from-input"); code != 0 || !strings.Contains(said, "lines/t-0 begins at offset 2") {
		t.Fatalf("exit %d\n%s", code, said)
	}
	j.Holds("counts", "a,3", "b,1")
}

func TestReplayOfDeletedRecords(t *testing.T) {
	t.Parallel()
	deletedRecords(t, e2e.FakeBrokers(t))
}
