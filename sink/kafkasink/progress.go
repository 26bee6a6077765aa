package kafkasink

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/sink"
)

// The sink builds these requests itself, so it caps their versions. Later versions identify topics by ID instead of by
// name, add a group to a transaction without AddOffsetsToTxn, and bump the producer epoch after each transaction.
const (
	maxFetch           = 12
	maxOffsetFetch     = 9
	maxTxnOffsetCommit = 4
	maxEndTxn          = 4
)

func versions() *kversion.Versions {
	v := kversion.Stable()
	v.SetMaxKeyVersion(int16(kmsg.Fetch), maxFetch)
	v.SetMaxKeyVersion(int16(kmsg.OffsetFetch), maxOffsetFetch)
	v.SetMaxKeyVersion(int16(kmsg.TxnOffsetCommit), maxTxnOffsetCommit)
	v.SetMaxKeyVersion(int16(kmsg.EndTxn), maxEndTxn)
	return v
}

// stamp is the metadata of the progress.
type stamp struct {
	Version  int         `json:"tridentd"`
	Pipeline string      `json:"pipeline"`
	Sink     string      `json:"sink"`
	Epoch    batch.Epoch `json:"epoch"`
	Chain    string      `json:"chain"`          // 16 hexadecimal digits
	Tail     tail        `json:"tail,omitzero"`  // see tails.go
	Topic    layout      `json:"topic,omitzero"` // only in partition 0
}

// stampVersion is the format version of the metadata. Readers accept later versions, which only add fields.
const stampVersion = 1

func (c *Config) stamp(p sink.Progress, t tail, topic layout) string {
	b, err := json.Marshal(stamp{
		Version: stampVersion, Pipeline: c.Pipeline, Sink: c.Sink,
		Epoch: p.Epoch, Chain: fmt.Sprintf("%016x", p.Chain), Tail: t, Topic: topic,
	})
	if err != nil {
		panic("kafkasink: metadata of plain fields doesn't encode: " + err.Error())
	}
	return string(b)
}

// parse reads a progress from an offset and its metadata.
func (c *Config) parse(offset int64, metadata *string) (sink.Progress, error) {
	if offset < 0 {
		return sink.Progress{}, nil
	}
	foreign := func(format string, args ...any) error {
		return phrase.NewError(batch.Permanent, batch.CodeGroupForeign, "progress",
			fmt.Errorf("consumer group %s, topic %s: the offset %d "+format, append([]any{Group(c.Pipeline, c.Sink), c.Topic, offset}, args...)...),
			phrase.Of("find out what else commits offsets to this group, which only the sink may use; "+
				"then delete the group and, if the pipeline has run before, %s", cmdline.ResetSink(c.Sink).Run()))
	}
	if metadata == nil {
		return sink.Progress{}, foreign("is not the sink's progress: it has no metadata")
	}
	var s stamp
	if err := json.Unmarshal([]byte(*metadata), &s); err != nil || s.Version < 1 {
		return sink.Progress{}, foreign("is not the sink's progress: its metadata is %.100q", *metadata)
	}
	if s.Pipeline != c.Pipeline || s.Sink != c.Sink {
		return sink.Progress{}, foreign("belongs to sink %s of pipeline %s", s.Sink, s.Pipeline)
	}
	chain, err := strconv.ParseUint(s.Chain, 16, 64)
	if err != nil {
		return sink.Progress{}, foreign("has a malformed digest %.100q", s.Chain)
	}
	return sink.Progress{Txid: batch.Txid(offset), Epoch: s.Epoch, Chain: chain}, nil
}

// maxSettleBackoff is the longest pause between two attempts in retryUntilSettled.
const maxSettleBackoff = 20 * time.Millisecond

// unsettled lists the errors that mean that the request should be retried shortly.
var unsettled = []error{
	kerr.ConcurrentTransactions, kerr.UnstableOffsetCommit, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator,
}

// retryUntilSettled retries send while the brokers are completing an earlier transaction or have no coordinator. If ctx
// ends first, it returns the last error.
func retryUntilSettled(ctx context.Context, send func() error) error {
	pauses := delay.Doubling(transactionBackoff, maxSettleBackoff)
	for {
		err := send()
		if !slices.ContainsFunc(unsettled, func(u error) bool { return errors.Is(err, u) }) {
			return err
		}
		if delay.Sleep(ctx, pauses.NextBackOff()) != nil {
			return err
		}
	}
}

// fetch reads the progress. If stable is set, it first waits for any pending transaction that changes the progress.
func (s *Sink) fetch(ctx context.Context, client *kgo.Client, stable bool) (p sink.Progress, err error) {
	group := Group(s.cfg.Pipeline, s.cfg.Sink)
	err = retryUntilSettled(ctx, func() error {
		topic := kmsg.NewOffsetFetchRequestGroupTopic()
		topic.Topic, topic.Partitions = s.cfg.Topic, []int32{0}
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group, g.Topics = group, []kmsg.OffsetFetchRequestGroupTopic{topic}
		req := kmsg.NewPtrOffsetFetchRequest()
		req.RequireStable, req.Groups = stable, []kmsg.OffsetFetchRequestGroup{g}
		// Brokers before 3.0 accept only one group per request, in other fields.
		old := kmsg.NewOffsetFetchRequestTopic()
		old.Topic, old.Partitions = s.cfg.Topic, []int32{0}
		req.Group, req.Topics = group, []kmsg.OffsetFetchRequestTopic{old}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		offset, metadata := int64(-1), (*string)(nil)
		code := resp.ErrorCode
		for _, t := range resp.Topics {
			for _, pt := range t.Partitions {
				offset = pt.Offset
				metadata = pt.Metadata
				code = cmp.Or(code, pt.ErrorCode)
			}
		}
		for _, g := range resp.Groups {
			code = cmp.Or(code, g.ErrorCode)
			for _, t := range g.Topics {
				for _, pt := range t.Partitions {
					offset = pt.Offset
					metadata = pt.Metadata
					code = cmp.Or(code, pt.ErrorCode)
				}
			}
		}
		// Kafka answers with no offset for a group that does not exist yet. The embedded broker returns an error.
		if err := kerr.ErrorForCode(code); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return err
		}
		if code != 0 {
			return nil
		}
		p, err = s.cfg.parse(offset, metadata)
		return err
	})
	return p, err
}

// write adds the progress and some tails to the open transaction. If none is open, this begins one.
func (s *Sink) write(ctx context.Context, p sink.Progress, newer tails) error {
	id, epoch, err := s.client.ProducerID(ctx)
	if err != nil {
		return err
	}
	group, txn := Group(s.cfg.Pipeline, s.cfg.Sink), TransactionalID(s.cfg.Pipeline, s.cfg.Sink)
	err = retryUntilSettled(ctx, func() error {
		add := kmsg.NewPtrAddOffsetsToTxnRequest()
		add.TransactionalID = txn
		add.ProducerID = id
		add.ProducerEpoch = epoch
		add.Group = group
		resp, err := add.RequestWith(ctx, s.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	if err != nil {
		return err
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID = txn
	req.ProducerID = id
	req.ProducerEpoch = epoch
	req.Group = group
	for offsets := range slices.Chunk(s.offsetsOf(p, newer), offsetsPerRequest) {
		req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: s.cfg.Topic, Partitions: offsets}}
		if err := s.commitOffsets(ctx, req); err != nil {
			return err
		}
	}
	return nil
}

// offsetsPerRequest limits a request that commits offsets. The coordinator writes each request as one record batch, which
// must fit the max.message.bytes of __consumer_offsets. An offset takes about 250 bytes, and 1 kB with very long names.
const offsetsPerRequest = 128

func (s *Sink) commitOffsets(ctx context.Context, req *kmsg.TxnOffsetCommitRequest) error {
	resp, err := req.RequestWith(ctx, s.client)
	if err != nil {
		return err
	}
	answered := false
	for _, t := range resp.Topics {
		for _, pt := range t.Partitions {
			if err := kerr.ErrorForCode(pt.ErrorCode); err != nil {
				return err
			}
			answered = true
		}
	}
	if !answered {
		return errors.New("the broker's answer to the commit of the progress is empty")
	}
	return nil
}

// commitProgress writes the progress and all tails in a transaction without output, and commits it.
func (s *Sink) commitProgress(ctx context.Context, p sink.Progress) error {
	if err := s.write(ctx, p, s.watch.all()); err != nil {
		return err
	}
	return s.endBare(ctx, kgo.TryCommit)
}

// endBare ends a transaction that holds only the progress.
func (s *Sink) endBare(ctx context.Context, how kgo.TransactionEndTry) error {
	id, epoch, err := s.client.ProducerID(ctx)
	if err != nil {
		return err
	}
	return retryUntilSettled(ctx, func() error {
		end := kmsg.NewPtrEndTxnRequest()
		end.TransactionalID = TransactionalID(s.cfg.Pipeline, s.cfg.Sink)
		end.ProducerID = id
		end.ProducerEpoch = epoch
		end.Commit = bool(how)
		resp, err := end.RequestWith(ctx, s.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}
