package compute

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// This file implements Plan.RejectedRetention. A rejected row has its txid but not its batch timestamp, so the state
// _rejected_ages maps periods of batch time to txids. When a period has expired, a scan deletes its rows.

const (
	rejectedAgesState = "_rejected_ages"
	// agePeriods is the number of periods, and so of scans, in one retention. A row stays up to one period longer.
	agePeriods = 10
	// maxExpired bounds the deletions of one batch, and with them its memory. The next batches continue.
	maxExpired = 50_000
)

func rejectedAgesSchema() state.Schema {
	return state.Schema{Name: rejectedAgesState, Kind: "opaque", Key: []state.Column{{Name: "state", Type: "string"}}}
}

// age says that the batches up to txid have timestamps before end, in nanoseconds.
type age struct {
	end  int64
	txid batch.Txid
}

func appendAges(b []byte, ages []age) []byte {
	b = enc.AppendUvarint(b, uint64(len(ages)))
	for _, a := range ages {
		b = enc.AppendUvarint(enc.AppendVarint(b, a.end), uint64(a.txid))
	}
	return b
}

func (s *Stages) readAges(ctx context.Context, key []byte, prior Past) (ages []age, _ error) {
	v, err := s.viewOf(rejectedAgesState, prior.Overlays)
	if err != nil {
		return nil, err
	}
	b, ok, err := v.Get(ctx, key)
	if err != nil || !ok {
		return nil, err
	}
	r := enc.NewReader(b)
	for range r.Count(2) {
		ages = append(ages, age{r.Varint(), batch.Txid(r.Uvarint())})
	}
	if err := r.Done(); err != nil {
		return nil, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "expire rejected rows",
			phrase.Errorf("%s: %w", phrase.State(rejectedAgesState), err), remedy.Restore)
	}
	return ages, nil
}

// expireRejected updates the ages and lists the rejected rows that the batch deletes in out.
func (s *Stages) expireRejected(ctx context.Context, j *Job, prior Past, out *stateOutput) error {
	retention := int64(s.plan.RejectedRetention)
	if retention == 0 {
		return nil
	}
	key := value.AppendKeyString(nil, RejectedState)
	before, err := s.readAges(ctx, key, prior)
	if err != nil {
		return err
	}
	ages, now := slices.Clone(before), j.Time.UnixNano()
	n := 0
	for n < len(ages) && now-ages[n].end >= retention {
		n++
	}
	if n > 0 {
		if out.expiredRejected, err = s.rejectedThrough(ctx, ages[n-1].txid, prior); err != nil {
			return err
		}
		if len(out.expiredRejected) < maxExpired {
			ages = ages[n:]
		}
	}
	// The first age also covers the rows from before the retention was set.
	if len(ages) == 0 || slices.ContainsFunc(out.tasks, func(t Task) bool { return t.CountRejected() > 0 }) {
		period := max(retention/agePeriods, 1)
		end := now - now%period + period
		if last := len(ages) - 1; last >= 0 && ages[last].end >= end {
			ages[last].txid = j.Txid
		} else {
			ages = append(ages, age{end, j.Txid})
		}
	}
	if !slices.Equal(ages, before) {
		w := NewRowWriter(s.Shards)
		w.Set(key, appendAges(nil, ages))
		out.addReadable(w.writeSet(rejectedAgesState))
	}
	return nil
}

// rejectedThrough returns the first maxExpired keys of the rows that the batches up to txid have rejected. The result
// does not depend on which of the earlier batches have committed.
func (s *Stages) rejectedThrough(ctx context.Context, txid batch.Txid, prior Past) (keys [][]byte, _ error) {
	pending := map[string][]byte{}
	for _, b := range slices.Backward(prior.Overlays) { // the oldest first
		if o := b[RejectedState]; o != nil {
			for _, rows := range o.shards {
				for _, w := range rows {
					pending[string(w.Key)] = w.Value
				}
			}
		}
	}
	snap, err := s.cfg.Store().Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for row, err := range snap.Scan(ctx, RejectedState, nil, nil) {
		if err != nil {
			return nil, err
		}
		if _, changed := pending[string(row.Key)]; !changed && RejectedBy(row.Value) <= txid {
			keys = append(keys, bytes.Clone(row.Key))
			if len(keys) == maxExpired {
				break
			}
		}
	}
	for key, row := range pending { // order: sorted below
		if row != nil && RejectedBy(row) <= txid {
			keys = append(keys, []byte(key))
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	return keys[:min(len(keys), maxExpired)], nil
}
