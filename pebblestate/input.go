package pebblestate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// Input is a write to a log of kept input: the records of sources that cannot reread them. A log is a sequence of
// numbered segments, whose content is opaque to the store. Segments are trimmed with the ledger entries of the batches
// that have read them.
type Input struct {
	Log      string
	Segments []InputSegment
	// Batch, unless it is zero, says that the log belongs to that batch alone, like the answers of a call. The fields
	// below do not apply then.
	Batch batch.Txid
	// Read is used by a Commit. It is the number of segments that the batches up to this one have read.
	Read uint64
	// Note is used by WriteInput. It replaces the log's note.
	Note []byte
	// Discard makes WriteInput first delete the segments from number DiscardFrom on.
	Discard     bool
	DiscardFrom uint64
	// Keys are written by WriteInput. Unless ExpireKeysBefore is zero, it also deletes the keys of all periods before that.
	Keys             []InputKey
	ExpireKeysBefore uint64
}

// InputSegment is one segment of an Input.
type InputSegment struct {
	Number uint64
	Data   []byte
}

// These are the second byte of the keys of kindInput. They keep segments apart from the other keys, so that a flush of
// new segments overlaps no older segments of the same log.
const (
	inputSegment = 0x01 // log, number
	inputRead    = 0x02 // log, txid
	inputNote    = 0x03 // log
	inputOfBatch = 0x04 // txid, log, number
)

func inputPrefix(part byte, log string) []byte {
	return enc.AppendKeyString([]byte{kindInput, part}, log)
}

func inputKey(part byte, log string, n uint64) []byte {
	return enc.AppendUint64(inputPrefix(part, log), n)
}

func isSegmentKey(key []byte) bool { return bytes.HasPrefix(key, []byte{kindInput, inputSegment}) }

func (w *writer) putSegments(in *Input) error {
	if in.Batch != 0 {
		return w.putBatchInput(in)
	}
	for _, s := range in.Segments {
		if err := w.set(inputKey(inputSegment, in.Log, s.Number), s.Data); err != nil {
			return err
		}
	}
	return nil
}

// putInput writes the input of the batch w.txid.
func (w *writer) putInput(in *Input) error {
	if err := w.putSegments(in); err != nil || in.Batch != 0 {
		return err
	}
	return w.set(inputKey(inputRead, in.Log, uint64(w.txid)), enc.AppendUint64(nil, in.Read))
}

// WriteInput stores segments ahead of the batches that read them, and the log's note, in one synced write.
func WriteInput(ctx context.Context, db *DB, in Input) error {
	return store{db}.write(ctx, func(w *writer) (func(), error) {
		if in.Batch != 0 {
			return func() {}, w.putBatchInput(&in)
		}
		if in.Discard {
			from, to := inputKey(inputSegment, in.Log, in.DiscardFrom), enc.PrefixEnd(inputPrefix(inputSegment, in.Log))
			if err := w.b.DeleteRange(from, to, nil); err != nil {
				return nil, err
			}
		}
		if err := w.putSegments(&in); err != nil {
			return nil, err
		}
		if err := w.putInputKeys(&in); err != nil {
			return nil, err
		}
		return func() {}, w.set(inputPrefix(inputNote, in.Log), in.Note)
	})
}

// CopyInput copies the kept input of the batches that have been replayed into db. from is a snapshot of the store that
// originally ran them.
func CopyInput(ctx context.Context, db *DB, from *Snapshot) error {
	own, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer own.Close() //nolint:errcheck // it only reads
	ownNotes, errOwn := InputNotes(ctx, own)
	notes, errFrom := InputNotes(ctx, from)
	if err := cmp.Or(errOwn, errFrom); err != nil {
		return err
	}
	for log := range notes { // order: the logs are independent
		if ownNotes[log] == nil {
			continue // the log was started later, and the next run starts it again
		}
		if err := db.copyLog(ctx, log, own, from); err != nil {
			return err
		}
	}
	return nil
}

func (db *DB) copyLog(ctx context.Context, log string, own, from *Snapshot) error {
	const writeBytes = 4 << 20
	next, errOwn := InputRead(ctx, own, log)
	last, read, errFrom := from.inputReadBefore(ctx, log, own.Txid()+1)
	err := cmp.Or(errOwn, errFrom)
	for err == nil && next < read {
		err = store{db}.write(ctx, func(w *writer) (func(), error) {
			for ; next < read && w.b.Len() < writeBytes; next++ {
				data, ok, err := ReadInputSegment(from, log, next)
				if err == nil && ok { // otherwise it has been trimmed
					err = w.set(inputKey(inputSegment, log, next), data)
				}
				if err != nil {
					return nil, err
				}
			}
			return func() {}, w.set(inputKey(inputRead, log, uint64(last)), enc.AppendUint64(nil, next))
		})
	}
	return err
}

// InputNotes returns the note of each log of kept input, by the log's name.
func InputNotes(ctx context.Context, s *Snapshot) (map[string][]byte, error) {
	bounds := &pebble.IterOptions{LowerBound: []byte{kindInput, inputNote}, UpperBound: []byte{kindInput, inputNote + 1}}
	it, err := snapshotOf(s.v).NewIterWithContext(ctx, bounds)
	if err != nil {
		return nil, s.db.failedRead(err)
	}
	notes := map[string][]byte{}
	for it.First(); it.Valid(); it.Next() {
		notes[enc.NewReader(it.Key()[2:]).KeyString()] = bytes.Clone(it.Value())
	}
	return notes, s.db.closed(it, nil)
}

// ReadInputSegment returns a segment of a log of kept input.
func ReadInputSegment(s *Snapshot, log string, number uint64) (data []byte, ok bool, err error) {
	return s.db.read(s.v, inputKey(inputSegment, log, number))
}

// InputRead returns the number of a log's segments that the committed batches have read.
func InputRead(ctx context.Context, s *Snapshot, log string) (uint64, error) {
	_, read, err := s.inputReadBefore(ctx, log, s.Txid()+1)
	return read, err
}

// inputReadBefore returns the last batch before a txid that has read from a log, and its Input.Read. Both are 0 if
// there is none.
func (s *Snapshot) inputReadBefore(ctx context.Context, log string, txid batch.Txid) (last batch.Txid, read uint64, err error) {
	prefix := inputPrefix(inputRead, log)
	bounds := &pebble.IterOptions{LowerBound: prefix, UpperBound: inputKey(inputRead, log, uint64(txid))}
	it, err := snapshotOf(s.v).NewIterWithContext(ctx, bounds)
	if err != nil {
		return 0, 0, s.db.failedRead(err)
	}
	switch {
	case !it.Last():
	case len(it.Key()) != len(prefix)+8 || len(it.Value()) != 8:
		err = s.db.undecodable("the kept input of "+log, fmt.Errorf("key %x has the value %x", it.Key(), it.Value()))
	default:
		last, read = batch.Txid(binary.BigEndian.Uint64(it.Key()[len(prefix):])), binary.BigEndian.Uint64(it.Value())
	}
	return last, read, s.db.closed(it, err)
}

// keySpan is the keys from its first element up to, but not including, its second.
type keySpan [2][]byte

// inputSpans splits the keys of the kept input at a txid. before has the keys that only earlier batches need, and from
// has those of the other committed batches. The last segment that the earlier batches have read is never in before,
// because it records where its source resumes.
func (db *DB) inputSpans(ctx context.Context, txid batch.Txid) (before, from []keySpan, err error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	notes, err := InputNotes(ctx, snap)
	if err != nil {
		return nil, nil, err
	}
	if before, from, err = snap.batchInputSpans(ctx, txid); err != nil {
		return nil, nil, err
	}
	for log := range notes { // order: the spans are independent
		last, read, err := snap.inputReadBefore(ctx, log, txid)
		if err != nil {
			return nil, nil, err
		}
		// Segments that no batch has read yet do not count, because no trimming could remove them.
		end, err := InputRead(ctx, snap, log)
		if err != nil {
			return nil, nil, err
		}
		segments, marks := inputPrefix(inputSegment, log), inputPrefix(inputRead, log)
		firstSegment, firstMark := inputKey(inputSegment, log, max(read, 1)-1), inputKey(inputRead, log, uint64(last))
		if read > 0 {
			before = append(before, keySpan{segments, firstSegment}, keySpan{marks, firstMark})
		}
		if end > read {
			from = append(from, keySpan{firstSegment, inputKey(inputSegment, log, end)}, keySpan{firstMark, enc.PrefixEnd(marks)})
		}
	}
	return before, from, nil
}

// ledgerSpans is like inputSpans, but also includes the ledger's entries and their kept changes.
func (db *DB) ledgerSpans(ctx context.Context, txid batch.Txid) (before, from []keySpan, err error) {
	before, from, err = db.inputSpans(ctx, txid)
	for _, kind := range ledgerKinds {
		before = append(before, keySpan{{kind}, txidKey(kind, txid)})
		from = append(from, keySpan{txidKey(kind, txid), {kind + 1}})
	}
	return before, from, err
}
