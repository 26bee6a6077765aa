package kafkasink

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
)

// maxTransaction is the brokers' setting for the longest transaction_timeout.
const maxTransaction = "transaction.max.timeout.ms"

// longestTimeout is the most that the protocol can express.
const longestTimeout = math.MaxInt32 * time.Millisecond

// timeouts chooses the transaction timeout of each producer. A recorded batch cannot shrink, so one that has run out of
// time is retried with twice as much.
type timeouts struct {
	configured time.Duration
	current    time.Duration // of the latest producer that the brokers have accepted
	next       time.Duration // of the next producer
}

func newTimeouts(configured time.Duration) timeouts {
	return timeouts{configured: configured, current: configured, next: configured}
}

// failed notes that an attempt at a batch has failed after some time.
func (t *timeouts) failed(took time.Duration) {
	if took >= t.current {
		t.next = min(2*t.current, longestTimeout)
	}
}

// committed notes how long a batch has taken. A long timeout is not kept without need, because consumers wait for that
// long after a crash.
func (t *timeouts) committed(took time.Duration) {
	if took < t.configured {
		t.next = t.configured
	}
}

// refused lowers the next timeout, which the brokers have refused. limit is theirs, or 0 if they do not show it. It
// reports false if they refuse the configured timeout too.
func (t *timeouts) refused(limit time.Duration) bool {
	if t.next <= t.configured {
		return false
	}
	lower := t.configured
	switch {
	case 0 < limit && limit < t.next:
		lower = limit
	case t.next-t.current > time.Second:
		lower = (t.current + t.next) / 2
	case t.next > t.current:
		lower = t.current
	}
	t.next = max(lower, t.configured)
	return true
}

// options returns the client options for the next producer. After a timeout, each request gets the longer time too.
// Slow brokers may need more than the client's 20 seconds for a full one, which it would then repeat endlessly.
func (t *timeouts) options() []kgo.Opt {
	const usual, most = 10 * time.Second, 15 * time.Minute // franz-go's default and limit
	if t.next <= max(t.configured, usual) {
		return nil
	}
	return []kgo.Opt{kgo.RequestTimeoutOverhead(min(t.next, most))}
}

// brokersLimit returns the value of maxTransaction, or 0 if it cannot be read.
func brokersLimit(ctx context.Context, client *kgo.Client) time.Duration {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), describeTimeout)
	defer cancel()
	adm := kadm.NewClient(client)
	brokers, err := adm.ListBrokers(ctx)
	if err != nil {
		return 0
	}
	configs, err := adm.DescribeBrokerConfigs(ctx, brokers.NodeIDs()...)
	ms, ok := number(configs, maxTransaction)
	if err != nil || !ok {
		return 0
	}
	return time.Duration(ms) * time.Millisecond
}

// tooLong returns the error for a configured transaction timeout above the brokers' limit, which is 0 if it is unknown.
func (s *Sink) tooLong(limit time.Duration, err error) error {
	named := "the brokers' " + maxTransaction
	if limit > 0 {
		named += fmt.Sprintf(" of %s", limit)
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "claim",
		fmt.Errorf("the sink's transaction_timeout of %s is above %s: %w", s.cfg.TransactionTimeout, named, err),
		"lower the sink's transaction_timeout, or raise the brokers' limit")
}
