package compute

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/state"
)

// IsDeadLetter reports whether a row that was rejected under a task's policy becomes a dead letter.
func (p *Program) IsDeadLetter(r *plan.Rejected, policy plan.OnBad) bool {
	if r.Kind == plan.RejectLate && p.plan.IsFill {
		return false
	}
	return p.plan.StepPolicies.Of(r.Kind, r.Step, plan.PolicyOf(r, policy)) == plan.DeadLetter
}

// DeadState is the state that counts dead letters, to enforce their limit.
const DeadState = "_dead_letters"

// DeadSchema describes DeadState. It has a row for each period of batch time that the limit still covers.
func DeadSchema() state.Schema {
	return state.Schema{
		Name: DeadState, Kind: "rows",
		Key: []state.Column{{Name: "since", Type: "timestamp"}},
		Values: []state.Column{
			{Name: "bad", Type: "int"},
			{Name: "records", Type: "int"}, // read, of all sources
		},
	}
}

// loadTally reads the dead-letter counts as of the last committed batch.
func loadTally(ctx context.Context, db Store) (deadTally, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	var t deadTally
	for row, err := range snap.Scan(ctx, DeadState, nil, nil) {
		if err != nil {
			return nil, err
		}
		c, err := parseDeadPeriod(row.Key, row.Value)
		if err != nil {
			return nil, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "open",
				phrase.Errorf("%s, key %x: %w", phrase.State(DeadState), row.Key, err), remedy.Restore)
		}
		t = append(t, c)
	}
	slices.SortFunc(t, func(a, b deadPeriod) int { return cmp.Compare(a.Since, b.Since) })
	return t, nil
}

// assembleTally counts the batch's dead letters in DeadState and enforces their limit. A recorded batch has already
// passed the limit that applied then, unless refusals are being added to it.
func (p *Program) assembleTally(res *Result, before deadTally) error {
	if p.plan.DeadLetters == nil {
		return nil
	}
	var bad int64
	var last *deadletter.Letter
	for l := range p.letters(res) {
		if l.Kind == deadletter.Bad {
			bad, last = bad+1, l
		}
	}
	after, sum := before.Add(p.plan.DeadLetters.Limit, res.Job.Time, bad, res.Counts.Read)
	if bad > 0 && (res.Job.Record == nil || res.Job.Amending) {
		if err := checkDeadLimit(p.plan.DeadLetters.Limit, sum, last); err != nil {
			return err
		}
	}
	w := NewRowWriter(p.Shards)
	for _, c := range before {
		if !slices.ContainsFunc(after, func(d deadPeriod) bool { return d.Since == c.Since }) {
			w.Delete(c.Key())
		}
	}
	for _, c := range after {
		if !slices.Contains(before, c) {
			w.Set(c.Key(), rowOf(value.IntOf(c.Bad), value.IntOf(c.Records)))
		}
	}
	res.Carry.tally = after
	res.add(w.writeSet(DeadState))
	return nil
}

// letters iterates over the batch's dead letters in the order in which they are sent.
func (p *Program) letters(res *Result) iter.Seq[*deadletter.Letter] {
	return func(yield func(*deadletter.Letter) bool) {
		for k, t := range res.Tasks {
			for i, r := range t.AllRejected {
				if !p.IsDeadLetter(r, t.Policy) {
					continue
				}
				l := &deadletter.Letter{
					Pipeline: p.plan.Name, Txid: res.Job.Txid, Kind: string(r.Kind), Partition: t.Partition, Offset: r.Offset,
					Timestamp: r.Timestamp, Step: r.Step, Cause: deadletter.ShortCause(r.Cause),
					Key: r.Key, Value: r.Value, Headers: r.Headers,
				}
				switch {
				case r.From != nil:
					l.Stage = t.Partition.Source
					l.Partition = r.From.Partition
					l.Offset = r.From.Offset
				case k >= len(res.Job.Ranges):
					l.Offset = int64(i)
				}
				if !yield(l) {
					return
				}
			}
		}
	}
}

// addLetters encodes the batch's dead letters as the output of their sink. That is a stream if any have spilled.
func (p *Program) addLetters(res *Result, out *sink.Output) error {
	spilled := slices.ContainsFunc(res.Tasks, func(t Task) bool { return t.spilledRejected != nil })
	partBytes := math.MaxInt
	if spilled {
		partBytes = 64 << 10
	}
	err := p.encodeLetters(res, partBytes, func(part sink.Part) bool {
		out.Count += int64(len(part.Records))
		if !spilled {
			out.Parts = append(out.Parts, part)
		}
		return true
	})
	if spilled {
		out.Stream = sink.NewStream(func(yield func(sink.Part) bool) error { return p.encodeLetters(res, partBytes, yield) })
		out.Stream.Room = res.Job.Space.Ceiling()
	}
	return err
}

// encodeLetters passes the batch's dead letters to yield. A part ends with its partition, or when it has partBytes.
func (p *Program) encodeLetters(res *Result, partBytes int, yield func(sink.Part) bool) error {
	var part sink.Part
	size := 0
	for l := range p.letters(res) {
		r := sink.Record{Offset: l.Offset, Timestamp: sink.NoTimestamp}
		if err := p.plan.DeadLetters.Encode(l, &r); err != nil {
			return batch.NewError(batch.Permanent, batch.CodeUserError, "sink "+plan.DeadLettersSink,
				fmt.Errorf("a dead letter can't be written: %w; its cause: %s", err, l.Cause),
				"fix the sink's Encode").At(l.Partition, l.Offset)
		}
		if part.Records != nil && (part.Partition != l.Partition || size >= partBytes) {
			if !yield(part) {
				return nil
			}
			part.Records = nil
			size = 0
		}
		part.Partition = l.Partition
		part.Records = append(part.Records, r)
		size += r.Size()
	}
	if part.Records != nil {
		yield(part)
	}
	return res.Job.Space.Err()
}

// lettersChain extends the chain of the dead-letter sink by the batch's letters. It covers their kind, location and
// content, but not their step label and cause.
func (p *Program) lettersChain(res *Result, before uint64, out *sink.Output) uint64 {
	d := digest(seedOutput).word(before).word(uint64(out.Txid)).word(uint64(out.Count))
	for l := range p.letters(res) {
		d = d.text(l.Kind).text(l.Partition.Source).text(l.Partition.Topic).word(uint64(l.Partition.Number)).
			word(uint64(l.Offset)).word(uint64(l.Timestamp)).text(l.Stage).nullable(l.Key).nullable(l.Value).headers(l.Headers)
	}
	return d.sum()
}
