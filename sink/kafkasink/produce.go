package kafkasink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// produced has what each partition has acknowledged of one batch.
type produced map[topicPartition]*acknowledged

type acknowledged struct {
	start  int64 // the offset of the first record
	end    int64 // the offset after the last record
	leader int32 // the broker that took the first record
	epoch  int32 // its leader epoch as the client knew it, which may be too low
}

// replacedBy reports whether another broker has become the leader since the first record.
func (a *acknowledged) replacedBy(head logHead) bool {
	return head.leader != a.leader && head.epoch > a.epoch
}

// add notes an acknowledged record. It fails if the record has taken the offset of an earlier one.
func (sent produced) add(client *kgo.Client, rec *kgo.Record) error {
	p := topicPartition{rec.Topic, rec.Partition}
	if rec.Offset < 0 { // the broker has not said
		return nil
	}
	a := sent[p]
	if a == nil {
		a = &acknowledged{start: rec.Offset}
		a.leader, a.epoch = leaderOf(client, p) // an unknown leader counts as replaced
		sent[p] = a
	}
	if rec.Offset < a.end {
		return batchLost(p, fmt.Sprintf("went back from offset %d to %d", a.end, rec.Offset))
	}
	a.end = rec.Offset + 1
	return nil
}

// leaderWait bounds the wait in leaderOf.
const leaderWait = time.Second

// leaderOf returns the leader of a partition that has acknowledged a record, and its epoch, or -1 for both. The client
// begins to send to a new topic just before it publishes the topic's leaders, so this may have to wait for them.
func leaderOf(client *kgo.Client, p topicPartition) (leader, epoch int32) {
	deadline := time.Now().Add(leaderWait)
	for {
		leader, epoch, _ = client.PartitionLeader(p.topic, p.number) // an error may be that of an earlier request
		if leader >= 0 || time.Now().After(deadline) {
			return leader, epoch
		}
		time.Sleep(time.Millisecond)
	}
}

// produce sends the records of a batch and returns when the brokers have them all. ctx ends after the transaction
// timeout; the client's own limit would count from the records' timestamps. It fills sent, which may be read only
// after a success.
func (s *Sink) produce(ctx context.Context, out *sink.Output, sent produced) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.txid = out.Txid
	s.attemptedAt = time.Now()
	client := s.client // a callback may outlive the sink's use of it
	var mu sync.Mutex
	var failed error // the error of the first record that failed
	var headed arena
	var unflushed piece
	var buffered int // bytes of a stream that the client may still hold
	topics := batchTopics{byName: map[string]*batchTopic{}}
	registered := map[string]bool{}
parts:
	for part := range out.Pieces() {
		for records := range slices.Chunk(part.Records, slabRecords) {
			slab := make([]kgo.Record, len(records))
			done := func(rec *kgo.Record, err error) {
				if err == nil { // the client calls this serially, and in order for each partition
					err = sent.add(client, rec)
				}
				if err == nil {
					return
				}
				if cause, ok := s.unplaced.LoadAndDelete(rec); ok {
					err = cause.(error)
				}
				mu.Lock()
				defer mu.Unlock()
				if failed == nil {
					failed = s.topicFailure("sending to topic "+rec.Topic, rec.Topic, err).
						At(part.Partition, records[indexIn(slab, rec)].Offset)
					cancel(failed) // fail the remaining records too
				}
			}
			for i := range records {
				if s.pieceBytes > 0 && !unflushed.add(s.size(&records[i]), s.pieceBytes) {
					_ = s.client.Flush(ctx) // it fails only if ctx has ended, which is handled below
					unflushed = piece(s.size(&records[i]))
				}
				s.convert(ctx, &slab[i], &records[i], out.Time, &headed)
				if err := topics.place(ctx, s, &slab[i]); err != nil {
					return err
				}
				if err := s.register(ctx, records[i].Topic, registered); err != nil {
					return err
				}
				s.client.Produce(ctx, &slab[i], done)
			}
			if out.Stream != nil {
				buffered = s.throttle(ctx, buffered, maxStreamed(out.Stream), records)
			}
			if ctx.Err() != nil {
				break parts
			}
		}
	}
	ferr := s.client.Flush(ctx)
	for name, topic := range topics.byName {
		if ctx.Err() == nil { // the records were accepted
			s.checkRetention(ctx, name, topic.oldest)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if errors.Is(failed, context.DeadlineExceeded) || errors.Is(ferr, context.DeadlineExceeded) {
		return batch.NewError(batch.Transient, batch.CodeTimeout, "sending the batch",
			fmt.Errorf("%d records weren't sent within the transaction_timeout of %s", out.Count, s.timeouts.current),
			"check the brokers and their quotas; each retry gets twice the time, up to their "+maxTransaction)
	}
	return cmp.Or(failed, ferr, out.Err())
}

// batchTopics has the topics that a batch has written to so far.
type batchTopics struct {
	byName map[string]*batchTopic
	last   *batchTopic
}

type batchTopic struct {
	name          string
	keyPartitions int32     // see layout
	oldest        time.Time // of its records' timestamps
}

// place notes a record, and prepares it for the partitioner.
func (b *batchTopics) place(ctx context.Context, s *Sink, rec *kgo.Record) error {
	if b.last == nil || b.last.name != rec.Topic {
		b.last = b.byName[rec.Topic]
	}
	if b.last == nil {
		n, err := s.watch.keyPartitions(ctx, s.client, rec.Topic)
		if err != nil {
			return s.topicFailure("sending to topic "+rec.Topic, rec.Topic, err)
		}
		b.last = &batchTopic{name: rec.Topic, keyPartitions: n, oldest: rec.Timestamp}
		b.byName[rec.Topic] = b.last
	}
	if rec.Timestamp.Before(b.last.oldest) {
		b.last.oldest = rec.Timestamp
	}
	rec.Partition = b.last.keyPartitions
	return nil
}

// maxStreamed returns how many bytes of a stream's records may wait for the brokers. The client limits only their
// number. It is a small part of the stream's room, because the client holds copies of them.
func maxStreamed(stream *sink.Stream) int {
	const least, most, share = 1 << 20, 8 << 20, 48
	if stream.Room == 0 {
		return most
	}
	return int(min(max(stream.Room/share, least), most))
}

// throttle adds the size of records to buffered, and returns the sum. If the sum reaches limit, it flushes the client
// and returns 0.
func (s *Sink) throttle(ctx context.Context, buffered, limit int, records []sink.Record) int {
	for i := range records {
		buffered += records[i].Size()
	}
	if buffered < limit {
		return buffered
	}
	_ = s.client.Flush(ctx) // it fails only if ctx has ended, which the caller handles
	return 0
}

// slabRecords is how many records share one allocation and one callback.
const slabRecords = 128

// indexIn returns the index of a record that is in slab.
func indexIn(slab []kgo.Record, rec *kgo.Record) (i int) {
	for &slab[i] != rec {
		i++
	}
	return i
}

// register calls Config.Register for a topic that a record names, unless it is in done.
func (s *Sink) register(ctx context.Context, topic string, done map[string]bool) error {
	if topic == "" || len(s.cfg.Register) == 0 || done[topic] {
		return nil
	}
	for _, register := range s.cfg.Register {
		if err := register(ctx, topic); err != nil {
			return err
		}
	}
	done[topic] = true
	return nil
}

// convert fills in the client's record.
func (s *Sink) convert(ctx context.Context, rec *kgo.Record, r *sink.Record, batchTime time.Time, headed *arena) {
	rec.Topic = cmp.Or(r.Topic, s.cfg.Topic)
	rec.Key = r.Key
	rec.Value = r.Value
	rec.Timestamp = s.timestamp(ctx, rec.Topic, r.Timestamp, batchTime)
	if head := s.keyHeadOf(r); len(head) > 0 {
		rec.Key = headed.join(head, r.Key)
	}
	if len(s.head) > 0 && r.Value != nil {
		rec.Value = headed.join(s.head, r.Value)
	}
	for _, h := range r.Headers {
		rec.Headers = append(rec.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
	}
}

// timestamp returns the timestamp to send for a record whose Timestamp is own. A time that the topic would refuse, or
// delete soon, is moved to the nearest one that it keeps. All such records of an attempt get the same bound, so their
// timestamps stay in the order of their times.
func (s *Sink) timestamp(ctx context.Context, topic string, own int64, batchTime time.Time) time.Time {
	if own == sink.NoTimestamp {
		own = batchTime.UnixMilli()
	} else if s.cfg.ExactTimestamps {
		return time.UnixMilli(own)
	}
	now := s.attemptedAt.UnixMilli()
	if own > now || own <= now-minCheckedAge.Milliseconds() {
		own = s.rulesOf(ctx, topic).clamp(own, now)
	}
	return time.UnixMilli(own)
}

// arena allocates, in chunks, the values and keys that are prefixed with Config.Head and Config.KeyHead.
type arena []byte

// arenaSize is the minimum size of an arena's chunk, in bytes.
const arenaSize = 64 << 10

// join returns a followed by b.
func (m *arena) join(a, b []byte) []byte {
	if n := len(a) + len(b); cap(*m)-len(*m) < n {
		*m = make([]byte, 0, max(n, arenaSize))
	}
	at := len(*m)
	*m = append(append(*m, a...), b...)
	return (*m)[at:len(*m):len(*m)]
}
