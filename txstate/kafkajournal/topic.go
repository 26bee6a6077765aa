package kafkajournal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

const (
	retryPause = 50 * time.Millisecond
	// A broker with stale metadata may deny that a known topic or offset exists. Such a denial is believed only once it
	// has been repeated for denialTime, and at least minDenials times.
	denialTime, minDenials = 3 * time.Second, 10

	// The limits of a record batch. Below the minimum, a head might not fit.
	minBatchBytes, maxBatchBytes = 4 << 10, 1 << 20
	fetchBytes                   = 4 << 20
)

// connection is how a process reaches the topics of a pipeline.
type connection struct {
	pipeline string
	cluster  kafka.Config
	opts     []kgo.Opt
	timeout  time.Duration // of a request, with its retries
	log      hclog.Logger
	client   *kgo.Client
}

// layout describes a topic. All of its partitions share one.
type layout struct {
	name, role string
	partitions int32
	required   map[string]string // the settings that are checked
	initial    map[string]string // further settings of a new topic, as far as the brokers allow them
	repair     phrase.Phrase     // the remedy for lost records; nil if the topic may be recreated at any time

	id   atomic.Pointer[[16]byte] // as first seen; nil for a topic that may be recreated
	led  atomic.Bool              // this process has been allowed to use the topic
	gone atomic.Bool              // the topic with that id has been deleted
	// tooLarge is the batch limit under which the brokers have last refused a record batch for its size, or 0.
	tooLarge atomic.Int64
}

// journalLayout returns the layout of a topic that has a journal in each partition.
func journalLayout(name, role string, partitions int, repair phrase.Phrase) *layout {
	return &layout{
		name: name, role: role, partitions: int32(partitions), repair: repair, required: required,
		initial: map[string]string{"segment.bytes": segmentBytes},
	}
}

// topic sends the requests about one partition of a topic that need neither a producer nor a group member. It uses
// plain fetch requests because a consumer does not report its progress through markers and aborted records.
type topic struct {
	*connection
	*layout
	number int32

	mu    sync.Mutex // guards known; a leaf
	known partition
}

// transactionalID returns the ID that fences the writers of the partition.
func (t *topic) transactionalID() string {
	if t.name == Name(t.pipeline) {
		return t.name
	}
	return fmt.Sprintf("%s.%d", t.name, t.number)
}

// partition is the metadata of a partition.
type partition struct {
	exists        bool
	id            [16]byte
	leader, epoch int32
	replicas      int
}

// retry repeats a request for as long as a broker answers with a retriable error, up to the timeout.
func (t *topic) retry(ctx context.Context, op string, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	for {
		if err := request(ctx); !kerr.IsRetriable(err) || delay.Sleep(ctx, retryPause) != nil {
			return t.failure(op, err)
		}
	}
}

// denials counts the consecutive denials of the brokers.
type denials struct {
	n     int
	since time.Time
}

// persist counts a denial, and reports whether the denials have lasted long enough to be believed.
func (d *denials) persist() bool {
	d.n++
	if d.n == 1 {
		d.since = time.Now()
	}
	return d.n >= minDenials && time.Since(d.since) >= denialTime
}

// locate returns the current metadata. It fails permanently if a journal's topic has been seen and is gone.
func (t *topic) locate(ctx context.Context) (p partition, err error) {
	var missing denials
	err = t.retry(ctx, "reading metadata", func(ctx context.Context) error {
		t.mu.Lock()
		known, seen := t.known, t.id.Load()
		t.mu.Unlock()
		req, asked := kmsg.NewPtrMetadataRequest(), kmsg.NewMetadataRequestTopic()
		asked.Topic = &t.name
		req.Topics = append(req.Topics, asked)
		req.AllowAutoTopicCreation = false
		resp, err := req.RequestWith(ctx, t.client)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 {
			return errMalformed
		}
		m := resp.Topics[0]
		i := slices.IndexFunc(m.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Partition == t.number
		})
		switch err := kerr.ErrorForCode(m.ErrorCode); {
		case errors.Is(err, kerr.UnknownTopicOrPartition):
			if seen == nil {
				return nil
			}
			if t.gone.Load() || missing.persist() {
				t.gone.Store(true)
				return t.corrupt("the topic was deleted")
			}
			return err
		case err != nil:
			return err
		case seen != nil && *seen != m.TopicID:
			return t.corrupt("the topic was deleted and recreated")
		case len(m.Partitions) > 0 && len(m.Partitions) != int(t.partitions):
			return t.stop(batch.CodeConfiguration, t.repairRemedy(),
				"the topic has %d partitions, but must have %d", len(m.Partitions), t.partitions)
		case i < 0, m.Partitions[i].Leader < 0,
			known.exists && known.id == m.TopicID && m.Partitions[i].LeaderEpoch < known.epoch:
			missing = denials{}
			return kerr.LeaderNotAvailable // a former leader could report an old end
		}
		mp := m.Partitions[i]
		p = partition{exists: true, id: m.TopicID, leader: mp.Leader, epoch: mp.LeaderEpoch, replicas: len(mp.Replicas)}
		if t.repair != nil && seen == nil {
			t.id.CompareAndSwap(nil, new(p.id))
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if !t.known.exists || p.id != t.known.id || p.epoch >= t.known.epoch {
			t.known = p
		}
		return nil
	})
	return p, err
}

var errMalformed = errors.New("the broker's response lacks the partition")

// atLeader sends a request to the partition's leader, and looks the leader up again before each retry.
func (t *topic) atLeader(
	ctx context.Context, op string, request func(context.Context, partition, *kgo.Broker) error,
) error {
	t.mu.Lock()
	p := t.known
	t.mu.Unlock()
	return t.retry(ctx, op, func(ctx context.Context) (err error) {
		if !p.exists {
			if p, err = t.locate(ctx); err != nil {
				return err
			}
		}
		if !p.exists {
			return t.unavailable("%s: the topic does not exist", op)
		}
		err = request(ctx, p, t.client.Broker(int(p.leader)))
		if _, answered := errors.AsType[*kerr.Error](err); err != nil && !answered && ctx.Err() == nil {
			err = fmt.Errorf("%w: %w", kerr.BrokerNotAvailable, err)
		}
		p.exists = false
		return err
	})
}

// bound names an offset of the partition.
type bound struct {
	timestamp int64
	isolation int8
}

var (
	logStart      = bound{timestamp: -2}
	highWatermark = bound{timestamp: -1}
	lastStable    = bound{timestamp: -1, isolation: 1}
)

func (t *topic) offset(ctx context.Context, b bound) (offset int64, err error) {
	err = t.atLeader(ctx, "listing offsets", func(ctx context.Context, p partition, leader *kgo.Broker) error {
		req, part := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
		part.Partition, part.CurrentLeaderEpoch = t.number, p.epoch
		part.Timestamp, req.IsolationLevel = b.timestamp, b.isolation
		req.Topics = []kmsg.ListOffsetsRequestTopic{
			{Topic: t.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}},
		}
		resp, err := req.RequestWith(ctx, leader)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errMalformed
		}
		offset = resp.Topics[0].Partitions[0].Offset
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	return offset, err
}

// end returns the high watermark, which is known to be at least reached. A former leader of the partition can report a
// lower one, so the topic counts as truncated only if that persists.
func (t *topic) end(ctx context.Context, reached int64) (int64, error) {
	for missing := new(denials); ; {
		end, err := t.offset(ctx, highWatermark)
		switch {
		case err != nil || end >= reached:
			return end, err
		case missing.persist():
			return 0, t.corrupt("the topic was truncated: it reached offset %d, and now ends at %d", reached, end)
		case delay.Sleep(ctx, retryPause) != nil:
			return 0, t.failure("listing offsets", ctx.Err())
		}
		if _, err := t.locate(ctx); err != nil {
			return 0, err
		}
	}
}

// fetch returns some committed records from an offset below the last stable offset, and the offset to continue at.
func (t *topic) fetch(ctx context.Context, from int64) (records []*kgo.Record, next int64, err error) {
	err = t.atLeader(ctx, "reading", func(ctx context.Context, p partition, leader *kgo.Broker) error {
		req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.CurrentLeaderEpoch = t.number, p.epoch
		part.FetchOffset, part.PartitionMaxBytes = from, fetchBytes
		req.IsolationLevel = 1
		req.SessionEpoch = -1
		req.MaxBytes = fetchBytes
		req.Topics = []kmsg.FetchRequestTopic{
			{Topic: t.name, TopicID: p.id, Partitions: []kmsg.FetchRequestTopicPartition{part}},
		}
		resp, err := req.RequestWith(ctx, leader)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return errMalformed
		}
		opts := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadCommitted(), Topic: t.name}
		got, end := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		records, next = got.Records, end
		if got.Err == nil && next <= from {
			return kerr.OffsetNotAvailable
		}
		return got.Err
	})
	return records, next, err
}

// checkAccess looks up the coordinators of the group and of the transactional ID, which needs Describe on both.
func (t *topic) checkAccess(ctx context.Context) error {
	adm := kadm.NewClient(t.client)
	return t.retry(ctx, "finding the coordinators", func(ctx context.Context) error {
		return errors.Join(adm.FindGroupCoordinators(ctx, Name(t.pipeline)).Error(),
			adm.FindTxnCoordinators(ctx, t.transactionalID()).Error())
	})
}

// trim deletes the records below an offset.
func (t *topic) trim(ctx context.Context, below int64) error {
	var offsets kadm.Offsets
	offsets.AddOffset(t.name, t.number, below, -1)
	return t.deleteRecords(ctx, offsets)
}

func (t *topic) deleteRecords(ctx context.Context, offsets kadm.Offsets) error {
	return t.retry(ctx, "trimming", func(ctx context.Context) error {
		deleted, err := kadm.NewClient(t.client).DeleteRecords(ctx, offsets)
		return errors.Join(err, deleted.Error())
	})
}
