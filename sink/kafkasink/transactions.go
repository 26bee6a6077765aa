package kafkasink

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/sink"
)

// transactions implements sink.Transactions for the sinks of one pipeline in one Kafka cluster.
type transactions struct {
	s      *Sink
	client *kgo.Client
	adm    *kadm.Client
}

// Transactions gives access to the transactions of a pipeline's sinks on one cluster, including those of removed sinks.
func Transactions(cfg Config) (sink.Transactions, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	client, err := kafkaconn.NewClient(cfg.Pipeline, append(slices.Clone(cfg.Client), kgo.MaxVersions(versions()))...)
	if err != nil {
		return nil, configError("kafka", "correct the client's options", "%w", err)
	}
	return &transactions{s: &Sink{cfg: cfg, log: hclog.NewNullLogger()}, client: client, adm: kadm.NewClient(client)}, nil
}

func (t *transactions) Close() { t.client.Close() }

// The brokers' names for transaction states that block consumers.
const (
	ongoing = "Ongoing"
	prepare = "Prepare" // the prefix of the states in which markers are being written
)

// List implements sink.Transactions.
func (t *transactions) List(ctx context.Context) ([]sink.Transaction, error) {
	ctx, cancel := context.WithTimeout(ctx, t.s.cfg.Timeout)
	defer cancel()
	listed, err := t.adm.ListTransactions(ctx, nil, nil)
	if err != nil {
		return nil, t.failure("listing transactions", err)
	}
	prefix := TransactionalID(t.s.cfg.Pipeline, "")
	ids := slices.DeleteFunc(listed.TransactionalIDs(), func(id string) bool { return !strings.HasPrefix(id, prefix) })
	if len(ids) == 0 {
		return nil, nil // without IDs, DescribeTransactions would return all transactions
	}
	described, err := t.adm.DescribeTransactions(ctx, ids...)
	if err != nil {
		return nil, t.failure("describing transactions", err)
	}
	var all []sink.Transaction
	for _, d := range described.Sorted() {
		switch {
		case errors.Is(d.Err, kerr.TransactionalIDNotFound):
			continue // it has expired since
		case d.Err != nil:
			return nil, t.failure("describing the transactions of "+d.TxnID, d.Err)
		}
		all = append(all, transaction(prefix, &d))
	}
	return all, nil
}

func transaction(prefix string, d *kadm.DescribedTransaction) sink.Transaction {
	x := sink.Transaction{
		ID: d.TxnID, Sink: strings.TrimPrefix(d.TxnID, prefix), State: d.State, Open: d.State == ongoing || strings.HasPrefix(d.State, prepare),
		Producer: d.ProducerID, Epoch: d.ProducerEpoch, Timeout: time.Duration(d.TimeoutMillis) * time.Millisecond,
	}
	if x.Open && d.StartTimestamp >= 0 {
		x.Since = time.UnixMilli(d.StartTimestamp).UTC()
	}
	for _, topic := range d.Topics.Sorted() {
		for _, p := range topic.Partitions {
			x.Partitions = append(x.Partitions, batch.Partition{Topic: topic.Topic, Number: p})
		}
	}
	return x
}

// Settle implements sink.Transactions. It requests the producer ID of the transactional ID, which aborts an open
// transaction and completes one whose commit had begun.
func (t *transactions) Settle(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, t.s.cfg.Timeout)
	defer cancel()
	client, err := kafkaconn.NewClient(t.s.cfg.Pipeline, append(slices.Clone(t.s.cfg.Client), kgo.MaxVersions(versions()), kgo.TransactionalID(id),
		kgo.TransactionTimeout(t.s.cfg.TransactionTimeout))...)
	if err != nil {
		return configError("kafka", "correct the client's options", "%w", err)
	}
	defer client.Close()
	if _, _, err := client.ProducerID(ctx); err != nil {
		return t.failure("settling "+id, err)
	}
	return nil
}

func (t *transactions) failure(op string, err error) error {
	if se, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(se.Errs) > 0 {
		err = se.Errs[0].Err
	}
	if errors.Is(err, kerr.UnsupportedVersion) {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, op, err, "use brokers of Kafka 3.0 or newer, or start the pipeline to resolve the transactions")
	}
	return t.s.failure(op, err)
}
