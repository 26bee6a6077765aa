package kafkagroup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// These are the last request versions in which a producer keeps its epoch from one transaction to the next, and adds
// the group to a transaction with a separate request.
const (
	maxTxnOffsetCommit = 4
	maxEndTxn          = 4
)

const (
	// txnTimeout is the time after which the brokers abort an open transaction. It is longer than a round.
	txnTimeout = 30 * time.Second
	// settlePause is the pause between retries while the brokers complete the previous transaction.
	settlePause = 20 * time.Millisecond
)

// TransactionalID returns the transactional id that commits a source's offsets under a lease.
func TransactionalID(pipeline, source string) string {
	return "tridentd.mirror." + pipeline + "." + source
}

// fence commits a group's offsets with a dedicated producer, in one transaction per round. Once a successor claims the
// producer, the brokers reject our requests, however late they arrive.
//
// The first claim is unconditional and made under the lease. Each later claim (after a failure, to resolve a hanging
// transaction) is conditional on the producer epoch that we know, so it cannot take the producer back from a successor.
// However, a predecessor's first claim may arrive after ours, long after it lost its lease. A fenced process therefore
// reconfirms its lease. If it still holds the lease, it has no successor and claims unconditionally again. Otherwise it
// is fenced permanently.
type fence struct {
	lease    txstate.Lease
	id       string // the transactional id
	producer int64  // -1 before the first claim
	epoch    int16
	settled  bool  // the producer is claimed, and no transaction has failed since
	deposed  error // another process has claimed the producer: nothing more is written
}

var _ txstate.Leased = (*Mirror)(nil)

// Under implements txstate.Leased. Offsets are then committed in transactions, so that the brokers can fence a former
// leader.
func (m *Mirror) Under(lease txstate.Lease) {
	m.fence = &fence{lease: lease, id: TransactionalID(m.cfg.Pipeline, m.cfg.Source), producer: -1}
}

func limitTransactions(v *kversion.Versions) {
	v.SetMaxKeyVersion(int16(kmsg.TxnOffsetCommit), maxTxnOffsetCommit)
	v.SetMaxKeyVersion(int16(kmsg.EndTxn), maxEndTxn)
}

// claim takes over the transactional id, which also ends any transaction that is still open. It must succeed before the
// group is read. Otherwise a former leader's transaction could commit after the read.
func (f *fence) claim(ctx context.Context, client *kgo.Client) error {
	if f.deposed != nil {
		return f.deposed
	}
	if err := f.pass(ctx); err != nil || f.settled {
		return err
	}
	err := whenSettled(ctx, func() error { return f.init(ctx, client) })
	if f.producer < 0 || !isFenced(err) {
		return err
	}
	switch cerr := f.confirm(ctx); {
	case batch.CodeOf(cerr) == batch.CodeLockLost:
		f.deposed = fmt.Errorf("%w (transactional id %s): %w", errDeposed, f.id, err)
		return f.deposed
	case cerr != nil:
		return cerr
	}
	f.producer = -1
	return whenSettled(ctx, func() error { return f.init(ctx, client) })
}

// init sends one InitProducerID request. It is conditional on the producer's epoch, if that is known.
func (f *fence) init(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID = &f.id
	req.TransactionTimeoutMillis = int32(txnTimeout.Milliseconds())
	req.ProducerID, req.ProducerEpoch = f.producer, f.epoch
	if f.producer < 0 {
		req.ProducerEpoch = -1
	}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		if errors.Is(err, kerr.InvalidProducerIDMapping) {
			f.producer = -1 // the brokers have forgotten the id
		}
		return err
	}
	f.producer = resp.ProducerID
	f.epoch = resp.ProducerEpoch
	f.settled = true
	return nil
}

// pass waits until the lease allows a write.
func (f *fence) pass(ctx context.Context) error { return unconfirmed(f.lease.Pass(ctx)) }

// confirm is like pass, but has the lease confirmed by a new request if the lease supports that.
func (f *fence) confirm(ctx context.Context) error {
	if l, ok := f.lease.(txstate.Confirming); ok {
		return unconfirmed(l.Confirm(ctx))
	}
	return f.pass(ctx)
}

// unconfirmed turns an unclassified error of the lease, such as a timeout, into a transient batch.Error.
func unconfirmed(err error) error {
	if _, ok := errors.AsType[*batch.Error](err); err == nil || ok {
		return err
	}
	return batch.NewError(batch.Transient, batch.CodeZKNoAnswer, "mirror", fmt.Errorf("the lock isn't confirmed, and nothing is written without it: %w", err),
		"check ZooKeeper; batches are blocked as well")
}

// errDeposed says that another process has taken the producer over.
var errDeposed = errors.New("another process of this pipeline has taken over writing the group's offsets")

func isFenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch)
}

// whenSettled calls send until the brokers have finished the previous transaction. They acknowledge its end before they
// write its markers, so a request often arrives too early. That is a failure only if it lasts until ctx ends.
func whenSettled(ctx context.Context, send func() error) error {
	for {
		err := send()
		if !errors.Is(err, kerr.ConcurrentTransactions) && !errors.Is(err, kerr.UnstableOffsetCommit) {
			return err
		}
		t := time.NewTimer(settlePause)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
			return err
		}
	}
}

// transaction checks that the group has no members, and calls write in a transaction, so that all of its offsets commit
// or none. After a failure the producer must be claimed again.
func (f *fence) transaction(ctx context.Context, client *kgo.Client, group string, write func() error) (err error) {
	defer func() {
		if err != nil {
			f.settled = false
		}
	}()
	if err := f.pass(ctx); err != nil {
		return err
	}
	if err := checkNoMembers(ctx, client, group); err != nil {
		return err
	}
	err = whenSettled(ctx, func() error {
		add := kmsg.NewPtrAddOffsetsToTxnRequest()
		add.TransactionalID = f.id
		add.ProducerID = f.producer
		add.ProducerEpoch = f.epoch
		add.Group = group
		resp, err := add.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	if err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	if err := f.pass(ctx); err != nil {
		return err
	}
	end := kmsg.NewPtrEndTxnRequest()
	end.TransactionalID = f.id
	end.ProducerID = f.producer
	end.ProducerEpoch = f.epoch
	end.Commit = true
	resp, err := end.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// request sends the offsets of plain as part of the transaction, and calls answered with each partition's result.
func (f *fence) request(ctx context.Context, client *kgo.Client, plain *kmsg.OffsetCommitRequest, answered func(topic string, partition int32, code int16)) error {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID = f.id
	req.ProducerID = f.producer
	req.ProducerEpoch = f.epoch
	req.Group = plain.Group
	for _, pt := range plain.Topics {
		t := kmsg.NewTxnOffsetCommitRequestTopic()
		t.Topic = pt.Topic
		for _, pp := range pt.Partitions {
			p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
			p.Partition = pp.Partition
			p.Offset = pp.Offset
			p.LeaderEpoch = pp.LeaderEpoch
			p.Metadata = pp.Metadata
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			answered(t.Topic, p.Partition, p.ErrorCode)
		}
	}
	return nil
}

// lost returns the error of a mirror whose process has lost the lock or has been fenced.
func lost(group string, err error) *batch.Error {
	return batch.NewError(batch.Transient, batch.CodeLockLost, "mirror", fmt.Errorf("consumer group %s: nothing is written any more: %w", group, err),
		"make sure that one process runs the pipeline under one lock; the next run writes the offsets that this one has committed")
}
