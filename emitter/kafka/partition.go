package kafka

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
)

// state is the progress of a partition from its discovery to its admission.
type state uint8

const (
	unresolved state = iota // its start isn't known yet
	offered                 // its start was given to the caller, who makes it durable
	admitted                // takes part in planning
)

// topicID is a Kafka topic id; zero if the cluster has none.
type topicID = [16]byte

// partition is what the emitter knows of one partition.
type partition struct {
	id    batch.Partition
	topic *topic
	log   hclog.Logger

	mu    sync.Mutex
	state state
	start Start // how to resolve the start; Earliest for those that appeared later
	// committed is the offset that the group of Start "committed" holds, -1 if none.
	committed int64
	// firstTimestamp is that of its first record, or the time at which it was found without any, in milliseconds. Until
	// the leader has said that, it is the time of its discovery, or 0 if it has a saved position.
	firstTimestamp int64
	hasListedFirst bool
	// isAdded says that this run has discovered it, and that it did not exist at the source's first start.
	isAdded bool
	// awaitsFirstRecord says that it is empty and not added. It is then no sign of growth, unless it is its topic's last.
	awaitsFirstRecord bool

	leader      int32 // broker id, -1 while there is none
	leaderEpoch int32
	// replica is the broker that the leader has redirected fetches to, until replicaUntil.
	replica      int32
	replicaUntil time.Time

	// verify is true if the position must be validated against the log before the next fetch: after opening, and
	// whenever the leader epoch has changed.
	verify bool
	// epoch is the leader epoch of the last batch below buf.next.
	epoch int32
	buf   buffer
	rest  fetched // what was fetched beyond buf.next and is still compressed
	// fetchBytes lowers Config.FetchMaxBytes for a partition whose records compress too well to be buffered; 0 if not.
	fetchBytes int32
	served     uint64 // Emitter.served when the buffer last grew
	// generation is incremented by rewind, so that the responses to earlier fetches are discarded.
	generation uint64

	askedAt  time.Time // when the fetch under way was sent; zero if there is none
	answered bool
	lso      int64 // last stable offset, high watermark and log start of the last answer; -1 if unknown
	hw       int64
	logStart int64

	throttled throttling

	err      *batch.Error // why it can't be read at the moment
	errSince time.Time
	retryAt  time.Time
	backoff  time.Duration
	failed   bool // a permanent error was reported; it isn't read any more
}

func newPartition(id batch.Partition, t *topic, start Start, log hclog.Logger) *partition {
	return &partition{
		id: id, topic: t, log: log.With("topic", id.Topic, "partition", id.Number), start: start, committed: -1,
		leader: -1, replica: noReplica, leaderEpoch: batch.NoEpoch, epoch: batch.NoEpoch,
		lso: -1, hw: -1, logStart: -1,
	}
}

// Backoff of a partition whose requests fail.
const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// fail notes a transient error. The caller holds p.mu.
func (p *partition) fail(err *batch.Error, now time.Time) {
	if p.err == nil {
		p.errSince = now
		p.log.Warn("the partition can't be read", "error", err.Err)
	}
	offset := batch.NoOffset
	if p.state == admitted {
		offset = p.buf.next
	}
	p.err = err.At(p.id, offset)
	p.backoff = delay.Next(p.backoff, minBackoff, maxBackoff)
	p.retryAt = now.Add(p.backoff)
}

// clearError clears the partition's error and backoff after a successful request. The caller holds p.mu.
func (p *partition) clearError() {
	if p.err != nil {
		p.log.Info("the partition can be read again", "failing_since", p.errSince)
	}
	p.err = nil
	p.errSince = time.Time{}
	p.retryAt = time.Time{}
	p.backoff = 0
}

// rewind makes fetching begin at next. epoch is the leader epoch of the last record below, if it is known. The
// caller holds p.mu.
func (p *partition) rewind(next int64, epoch int32) {
	p.buf.reset(next)
	p.rest = fetched{}
	p.epoch = epoch
	p.generation++
	p.answered = false
}

// end returns the offset after the last record that can be read, or -1 if it is not known. The caller holds p.mu.
func (p *partition) end(isolation Isolation) int64 {
	if p.throttled.cause != nil {
		return p.throttled.end
	}
	if isolation == ReadCommitted {
		return p.lso
	}
	return p.hw
}

// position returns the position of the next fetch. The caller holds p.mu.
func (p *partition) position() batch.Position {
	return batch.Position{Partition: p.id, Next: p.buf.next, Identity: p.topic.identity(), LeaderEpoch: p.epoch}
}

// trouble returns the reason why the partition cannot be read, or nil. The caller holds p.mu.
func (p *partition) trouble(now time.Time) error {
	if p.err != nil {
		e := *p.err
		e.Err = fmt.Errorf("%w (since %s)", p.err.Err, p.errSince.UTC().Format(time.RFC3339))
		return &e
	}
	if p.silent(now) {
		err := fmt.Errorf("broker %d has not answered for %v", p.broker(now), now.Sub(p.askedAt).Round(time.Second))
		return batch.NewError(batch.Transient, batch.CodeTimeout, "read", err, "").At(p.id, p.buf.next)
	}
	return nil
}

// silence is how long a response may be overdue before Status reports an error for the partition.
const silence = 3 * time.Second

func (p *partition) silent(now time.Time) bool {
	return !p.askedAt.IsZero() && now.Sub(p.askedAt) > maxWait+silence
}
