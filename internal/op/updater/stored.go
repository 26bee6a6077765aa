package updater

import (
	"cmp"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// pending is a key's value in the state of the timers. The package comment has its layout.
type pending struct {
	summary
	queue  []byte // nil unless an updater in time order has written the value
	second []byte // the saved timers in batch time of an updater with both clocks; nil if there are none
	timers []byte // a saved opstate.Map
}

// These precede the optional parts of a pending. No saved opstate.Map begins with one.
const (
	queueMark  = 1
	secondMark = 3
)

// readPending splits a stored value, which is nil if the key has none.
func readPending(stored []byte) (pending, error) {
	if stored == nil {
		return pending{summary: summary{last: txstate.NoTime}}, nil
	}
	r := enc.NewReader(stored)
	p := pending{summary: readSummary(r)}
	p.queue = readMarked(r, queueMark)
	p.second = readMarked(r, secondMark)
	p.timers = r.Rest()
	if r.Err() != nil {
		return p, opstate.Corrupt(r.Err())
	}
	return p, nil
}

// readMarked reads an optional part, or returns nil if it does not begin with the mark.
func readMarked(r *enc.Reader, mark byte) []byte {
	if rest := r.Rest(); len(rest) == 0 || rest[0] != mark {
		return nil
	}
	r.Byte()
	return r.Bytes()
}

func (p pending) append(dst []byte) []byte {
	dst = p.summary.append(dst)
	if p.queue != nil {
		dst = enc.AppendBytes(append(dst, queueMark), p.queue)
	}
	if p.second != nil {
		dst = enc.AppendBytes(append(dst, secondMark), p.second)
	}
	return append(dst, p.timers...)
}

// RecordType is the plan.StoredType.Name of the records that wait. Stores have it, so it must not change.
const RecordType = "waiting record"

// WaitingRecords is a plan.Waiting that counts the records in the state of an updater's timers.
type WaitingRecords struct{}

// WaitsWith implements plan.Waiting.
func (WaitingRecords) WaitsWith() string { return "row" }

// Waits implements plan.Waiting.
func (WaitingRecords) Waits(val []byte) (count, until int64, err error) {
	p, err := readPending(val)
	r := enc.NewReader(p.queue)
	h := readQueueHeader(r)
	return h.count, max(opstate.Plus(h.latest, 1), p.wake), cmp.Or(err, r.Err())
}

// RewriteRecords rewrites the waiting records in the state of an updater's timers.
func RewriteRecords(keyColumns int, rewrite plan.RewriteValue) plan.RewriteRow {
	chunks := func(stored []byte) ([]byte, error) { return rewriteChunk(stored, rewrite) }
	return func(row plan.StoredRow) ([]byte, error) {
		if _, inMap, err := splitMapRow(row.Key, keyColumns); inMap != nil || err != nil {
			return row.Value, err
		}
		if state.IsIndexKey(row.Key) {
			return opstate.RewriteTail(row, keyColumns, queueMap, chunks)
		}
		p, err := readPending(row.Value)
		if err != nil || p.queue == nil {
			return row.Value, err
		}
		r := enc.NewReader(p.queue)
		readQueueHeader(r)
		p.queue, err = opstate.RewriteLastMap(p.queue, r, chunks)
		return p.append(nil), err
	}
}

// rewriteChunk rewrites the values in a chunk.rest, which alternate with keys.
func rewriteChunk(stored []byte, rewrite plan.RewriteValue) (out []byte, err error) {
	r := enc.NewReader(stored)
	for isValue := true; len(r.Rest()) > 0 && err == nil; isValue = !isValue {
		field := r.Bytes()
		if r.Err() != nil {
			return nil, opstate.Corrupt(r.Err())
		}
		if isValue {
			field, err = rewrite(field)
		}
		out = enc.AppendBytes(out, field)
	}
	return out, err
}
