//go:build realkafka

package kafka_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// The brokers forget the transactional ids of an idle cluster, that of its ledger too. The stop has to write to the
// ledger and to the sink.
func TestGracefulStopSettlesAfterTransactionalIDsHaveExpired(t *testing.T) {
	t.Parallel()
	_, b := ownKafka(t, testenv.Set("transactional.id.expiration.ms", "3000"),
		testenv.Set("transaction.remove.expired.transaction.cleanup.interval.ms", "500"))
	b.Topic("t", 1)
	b.Topic("out", 1)
	b.Produce("t", "a", "b")
	j := e2e.NewJob(t, b, copyBySlots+"cluster: {slots: 2}\n")
	stop := j.Start()
	j.AwaitNext(2)
	j.Eventually(func() bool {
		known, err := b.Admin.ListTransactions(t.Context(), nil, nil)
		return err == nil && len(known) == 0
	})
	code, log := stop()
	if code != 0 || strings.Contains(log, "may not have delivered") {
		t.Fatalf("exit %d\n%s", code, log)
	}
	j.Tells(log, "the store is no longer writable and is being reopened")
	if code, _, errs := j.Command("migrate"); code != 0 {
		t.Errorf("migrate: exit %d\n%s", code, errs)
	}
	if got := b.CommittedValues("out"); !slices.Equal(slices.Sorted(slices.Values(got)), []string{"a", "b"}) {
		t.Errorf("the topic holds %q", got)
	}
}
