package kafkasink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/sink"
)

// trial finds the records of a batch that the brokers refuse. It sends pieces of the batch in transactions that are
// never committed. Each refusal costs a new claim, because a failed transaction cannot continue.
type trial struct {
	*Sink
	out     *sink.Output
	held    sink.Progress // the progress before the search; each new claim must find it unchanged
	begun   bool          // a transaction is open
	refused refusals
}

// suspect is a record that the brokers have not judged yet.
type suspect struct {
	*sink.Record
	index int // in Output.All
	from  batch.Partition
}

// search returns the refused records after a failed prepare, and leaves the sink claimed. It may stop after limit of
// them. If the records are acceptable individually but too large together, it lowers pieceBytes.
func (s *Sink) search(ctx context.Context, out *sink.Output, limit int) (refusals, error) {
	t := &trial{Sink: s, out: out, held: s.progress}
	if err := t.abort(ctx); err != nil {
		return nil, err
	}
	var group []suspect
	index, size := 0, 0
	for p, r := range out.All() {
		group = append(group, suspect{r, index, p})
		index++
		size += r.Size()
		if out.Stream == nil || size < maxStreamed(out.Stream) {
			continue
		}
		if err := t.judge(ctx, group, limit); err != nil {
			return nil, err
		}
		group, size = nil, 0
		if len(t.refused) >= limit {
			break
		}
	}
	if err := cmp.Or(out.Err(), t.judge(ctx, group, limit)); err != nil {
		return nil, err
	}
	if !t.begun {
		return t.refused, nil
	}
	return t.refused, t.abort(ctx)
}

// judge finds out which of the records in rest the brokers refuse, and adds those to t.refused. It stops once that has
// limit entries.
func (t *trial) judge(ctx context.Context, rest []suspect, limit int) error {
	for count := len(rest); len(rest) > 0 && len(t.refused) < limit; {
		n, bytes := t.nextPiece(rest[:min(count, len(rest))])
		answer, err := t.send(ctx, rest[:n])
		switch {
		case err != nil:
			return err
		case answer == nil:
			rest, count = rest[n:], 2*n
		case n > 1 && tooLarge(answer):
			if !t.adoptTopicLimit(ctx, t.out) || t.pieceBytes >= bytes {
				t.pieceBytes = bytes / 2
			}
		case n > 1:
			count = n / 2
		default:
			first := rest[0]
			t.refuse(ctx, first, answer)
			rest, count = rest[1:], 1
			if len(t.refused) < limit {
				if rest, err = t.refuseAlike(ctx, first, answer, rest); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// nextPiece returns how many of the records can be sent at once, and their size.
func (t *trial) nextPiece(records []suspect) (n, bytes int) {
	var p piece
	for n < len(records) && p.add(t.size(records[n].Record), cmp.Or(t.pieceBytes, int(t.cfg.MaxRecordBytes))) {
		n++
	}
	return n, int(p)
}

// send sends records in the trial's transaction. If the brokers refuse them, it aborts the transaction and returns
// their error as answer. Any other failure is returned as err.
func (t *trial) send(ctx context.Context, records []suspect) (answer *kerr.Error, err error) {
	if !t.begun {
		if err := t.client.BeginTransaction(); err != nil {
			return nil, err
		}
		t.begun = true
	}
	part := sink.Part{Partition: records[0].from}
	for _, r := range records {
		part.Records = append(part.Records, *r.Record)
	}
	sending, cancel := context.WithTimeout(ctx, t.timeouts.current)
	defer cancel()
	out := &sink.Output{Txid: t.out.Txid, Time: t.out.Time, Parts: []sink.Part{part}, Count: int64(len(records))}
	err = t.produce(sending, out, produced{})
	if !refusesRecords(err) {
		return nil, err
	}
	answer, _ = errors.AsType[*kerr.Error](err)
	return answer, t.abort(ctx)
}

// abort claims the sink again, which aborts its transaction.
func (t *trial) abort(ctx context.Context) error {
	t.begun = false
	p, err := t.claim(ctx, t.held.Epoch)
	if err == nil && p != t.held {
		err = fmt.Errorf("another process has moved the sink's progress from txid %d to txid %d", t.held.Txid, p.Txid)
	}
	return err
}

func (t *trial) refuse(ctx context.Context, r suspect, answer *kerr.Error) {
	topic := t.topicOf(r.Record)
	rules := t.rulesOf(ctx, topic)
	t.refused = append(t.refused, refusal{
		index: r.index,
		err:   t.topicFailure("sending to topic "+topic, topic, answer).At(r.from, r.Offset),
		// The record is not at fault if the brokers refuse a timestamp that the sink has chosen, or require a key from a
		// sink that never sets one.
		stops: errors.Is(answer, kerr.InvalidTimestamp) && t.sentTime(ctx, r) != r.Timestamp ||
			errors.Is(answer, kerr.InvalidRecord) && t.cfg.Keyless && (rules.compacted || !rules.known),
	})
}

func (t *trial) sentTime(ctx context.Context, r suspect) int64 {
	return t.timestamp(ctx, t.topicOf(r.Record), r.Timestamp, t.out.Time).UnixMilli()
}

// refuseAlike refuses the records that exceed the same limit of a topic as first does, and returns the others. It finds
// the limit by binary search, so a backlog of old records needs few transactions.
func (t *trial) refuseAlike(ctx context.Context, first suspect, answer *kerr.Error, rest []suspect) (_ []suspect, err error) {
	var excess func(suspect) int64 // the record's size, or its distance from now in the same direction as first
	// The brokers judge a timestamp by their clock, which after an outage is far ahead of the batch timestamp.
	now := time.Now().UnixMilli()
	switch ahead := t.sentTime(ctx, first) - now; {
	case tooLarge(answer) && !t.compresses():
		excess = func(r suspect) int64 { return int64(t.size(r.Record)) }
	case errors.Is(answer, kerr.InvalidTimestamp) && max(ahead, -ahead) > clockSkew.Milliseconds():
		sign := int64(cmp.Compare(ahead, 0))
		excess = func(r suspect) int64 { return sign * (t.sentTime(ctx, r) - now) }
	default:
		return rest, nil
	}
	alike := slices.DeleteFunc(slices.Clone(rest), func(r suspect) bool {
		return t.topicOf(r.Record) != t.topicOf(first.Record) || excess(r) <= 0
	})
	sorting.Sort(alike, func(a, b suspect) int { return cmp.Compare(excess(a), excess(b)) })
	beyond := sort.Search(len(alike), func(i int) bool {
		if err != nil || excess(alike[i]) >= excess(first) {
			return true
		}
		var got *kerr.Error
		got, err = t.send(ctx, alike[i:i+1])
		return errors.Is(got, answer)
	})
	if err != nil {
		return nil, err
	}
	refused := map[int]bool{}
	for _, r := range alike[beyond:] {
		t.refuse(ctx, r, answer)
		refused[r.index] = true
	}
	return slices.DeleteFunc(rest, func(r suspect) bool { return refused[r.index] }), nil
}
