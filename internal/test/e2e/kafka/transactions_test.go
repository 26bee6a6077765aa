package kafka_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// A pipeline without Kafka sinks has no transactions.
func TestTransactionsWithout(t *testing.T) {
	j := e2e.NewJob(t, e2e.FakeBrokers(t), e2e.CountingTopic(""))
	if code, _, errs := j.Command("transactions"); code != 2 || !strings.Contains(errs, "has no sink with transactions") {
		t.Errorf("exit %d\n%s", code, errs)
	}
}
