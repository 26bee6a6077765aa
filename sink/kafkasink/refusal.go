package kafkasink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/sink"
)

// refusal is a record that cannot be written, by its position in Output.All.
type refusal struct {
	index int
	err   *batch.Error // with the record's location
	// stops is set if the cause applies to every record. The pipeline must then stop instead of skipping them all.
	stops bool
}

type refusals []refusal

// report returns the results of sink.Screener.Screen.
func (all refusals) report(limit int) (found []sink.Refusal, _ error) {
	sorting.Sort(all, func(a, b refusal) int { return cmp.Compare(a.index, b.index) })
	for _, r := range all {
		if limit <= 1 || r.stops {
			return nil, r.err
		}
		found = append(found, sink.Refusal{Index: r.index, Cause: r.err.Err.Error()})
	}
	return found, nil
}

// refusesRecords reports whether an error can be caused by the content of a record.
func refusesRecords(err error) bool {
	return tooLarge(err) || errors.Is(err, kerr.InvalidTimestamp) || errors.Is(err, kerr.InvalidRecord)
}

func tooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

func (s *Sink) topicOf(r *sink.Record) string { return cmp.Or(r.Topic, s.cfg.Topic) }

// checkRecords finds up to limit records that cannot be written, without sending any.
func (s *Sink) checkRecords(ctx context.Context, out *sink.Output, limit int) (found refusals) {
	fresh := false
	index, now := -1, time.Now()
	s.attemptedAt = now
	s.expireRules(now)
	for p, r := range out.All() {
		index++
		err := s.checkRecord(ctx, r, out.Time, now)
		if err != nil && !fresh { // reread the topic's settings first, because the cached ones may be outdated
			clear(s.rules)
			fresh, err = true, s.checkRecord(ctx, r, out.Time, now)
		}
		if err == nil {
			continue
		}
		stops := s.cfg.Keyless && s.rulesOf(ctx, s.topicOf(r)).compacted
		found = append(found, refusal{index, err.At(p, r.Offset), stops})
		if len(found) >= limit {
			break
		}
	}
	return found
}

// clockSkew is how far the brokers' clocks are assumed to be from ours at most.
const clockSkew = time.Minute

// checkRecord returns an error if a record cannot be written. It checks the topic's limits for sizes and timestamps
// only for a sink without transactions. With transactions, search lets the brokers decide.
func (s *Sink) checkRecord(ctx context.Context, r *sink.Record, batchTime, now time.Time) *batch.Error {
	topic, size := s.topicOf(r), s.size(r)
	refuse := func(as *kerr.Error, format string, args ...any) *batch.Error {
		d := s.diagnoseBroker(as, topic)
		return phrase.NewError(d.kind, d.code, "sending", fmt.Errorf(format, args...), d.remedy)
	}
	switch {
	case size+lengthBytes > int(s.cfg.MaxRecordBytes):
		return refuse(kerr.MessageTooLarge, "the record for topic %s takes %d bytes, and the sink's max_record_bytes is %d",
			topic, size+lengthBytes, s.cfg.MaxRecordBytes)
	case r.Key == nil && s.rulesOf(ctx, topic).compacted: // a broker before 2.4 answers with an error that clients retry
		return phrase.NewError(batch.Permanent, batch.CodeBadRecord, "sending",
			fmt.Errorf("topic %s is compacted, and the record has no key", topic), keyRemedy)
	case !s.cfg.Plain:
		return nil
	}
	rules := s.rulesOf(ctx, topic)
	if !s.compresses() && int64(size) > rules.maxBytes {
		return refuse(kerr.MessageTooLarge, "the record takes %d bytes, and the max.message.bytes of topic %s is %d",
			size, topic, rules.maxBytes)
	}
	at := s.timestamp(ctx, topic, r.Timestamp, batchTime)
	ahead, skew := at.UnixMilli()-now.UnixMilli(), clockSkew.Milliseconds()
	if rules.known && at.UnixMilli() == r.Timestamp && (ahead-skew > rules.maxAhead || -ahead-skew > rules.maxBehind) {
		return refuse(kerr.InvalidTimestamp, "topic %s refuses the timestamp %s", topic, at.UTC().Format(time.RFC3339))
	}
	return nil
}

func (s *Sink) compresses() bool { return s.cfg.Compression != "" && s.cfg.Compression != "none" }

// Sizes in Kafka's record batch format, in bytes.
const (
	batchHeaderBytes = 61
	lengthBytes      = 4  // in front of a batch in a request; only the client counts them
	deltaBytes       = 16 // the most that a record grows by when it is not the first of its batch
)

// size returns the size of an uncompressed record batch that holds only r.
func (s *Sink) size(r *sink.Record) int {
	key := len(s.keyHeadOf(r)) + len(r.Key)
	value := len(r.Value)
	if r.Value != nil {
		value += len(s.head)
	}
	const fixed = 3 // attributes, timestamp delta and offset delta
	n := fixed + withLength(key) + withLength(value) + varintBytes(len(r.Headers))
	for _, h := range r.Headers {
		n += withLength(len(h.Key)) + withLength(len(h.Value))
	}
	return batchHeaderBytes + withLength(n)
}

func withLength(n int) int { return varintBytes(n) + n }

// varintBytes returns the size of a zigzag varint that is not negative.
func varintBytes(n int) int { return bits.Len(uint(n))/7 + 1 }

// piece is an upper bound of the size of some records in one record batch.
type piece int

// add adds a record of the given Sink.size, unless that takes the piece beyond limit. The first record always fits.
func (p *piece) add(size, limit int) bool {
	if *p > 0 {
		size += int(*p) - batchHeaderBytes + deltaBytes
		if size > limit {
			return false
		}
	}
	*p = piece(size)
	return true
}

// adoptTopicLimit lowers pieceBytes to the current max.message.bytes of a batch's topics, and reports whether it did.
func (s *Sink) adoptTopicLimit(ctx context.Context, out *sink.Output) (lowered bool) {
	clear(s.rules)
	for _, r := range out.All() {
		if limit := s.rulesOf(ctx, s.topicOf(r)).maxBytes; limit < int64(cmp.Or(s.pieceBytes, int(s.cfg.MaxRecordBytes))) {
			s.pieceBytes, lowered = int(limit), true
		}
	}
	return lowered
}
