package pebblestate

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/state"
)

// The kept changes of a batch are its write sets as they were applied, so merge operands are not resolved. They are
// encoded as a stream of items, which is split into chunks between items. The checksum of a chunk also covers its key,
// so that one chunk cannot be mistaken for another.

const (
	changesVersion = 1
	// changesChunk is the size in bytes after which a new chunk begins. An item is never split.
	changesChunk = 256 << 10
	// changesSum is the length of the checksum at the end of each chunk.
	changesSum = 4
)

// These are the kinds of items. The kind of a write is itemWrite plus its state.Op.
const (
	itemState = 0 // a write set begins
	itemShard = 1 // the writes of a shard begin
	itemWrite = 2
)

func changesKey(txid batch.Txid, chunk int) []byte {
	return binary.BigEndian.AppendUint32(txidKey(kindChanges, txid), uint32(chunk))
}

// putChanges stores the write sets of the batch w.txid, for DB.Changes.
func (w *writer) putChanges(sets []*state.WriteSet) error { return encodeChanges(w.txid, sets, w.set) }

// encodeChanges passes the chunks of a batch's sets to put, in key order.
func encodeChanges(txid batch.Txid, sets []*state.WriteSet, put func(key, value []byte) error) error {
	var buf, key []byte
	chunk := 0
	begin := func() {
		key = changesKey(txid, chunk)
		buf = append(buf[:0], changesVersion)
	}
	flush := func(last bool) error {
		buf = enc.AppendBool(buf, last)
		buf = binary.BigEndian.AppendUint32(buf, changesChecksum(key, buf))
		err := put(key, buf)
		chunk++
		begin()
		return err
	}
	room := func() error {
		if len(buf) < changesChunk {
			return nil
		}
		return flush(false)
	}
	begin()
	for _, s := range sets {
		buf = append(buf, itemState)
		buf = enc.AppendString(buf, s.State)
		buf = enc.AppendUint64(buf, s.Digest)
		buf = enc.AppendVarint(buf, s.Writes)
		buf = enc.AppendUvarint(buf, uint64(len(s.DropWindows)))
		for _, d := range s.DropWindows {
			buf = enc.AppendBytes(buf, d)
		}
		for shard := range s.Shards {
			begun := false
			for writes, err := range s.Pieces(shard) {
				if err == nil && !begun {
					err, begun = room(), true
					buf = enc.AppendUvarint(append(buf, itemShard), uint64(shard))
				}
				for i := 0; i < len(writes) && err == nil; i++ {
					err = room()
					buf = appendChange(buf, &writes[i])
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return flush(true)
}

func appendChange(b []byte, w *state.Write) []byte {
	b = enc.AppendBytes(append(b, itemWrite+byte(w.Op)), w.Key)
	if w.Op == state.Delete {
		return b
	}
	return enc.AppendBytes(b, w.Value)
}

func changesChecksum(key, chunk []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, chunk)
}

// errChecksum is the error for a corrupt chunk.
var errChecksum = errors.New("the checksum is wrong")

// Changes returns what a committed batch wrote. ok is false if its changes were not kept or have been trimmed. The sets
// are ordered by state name.
//
// After an error with batch.CodeStoreDamaged, sets holds whatever could still be decoded. Use it only for diagnosis: it
// may not be what the batch wrote.
func (db *DB) Changes(ctx context.Context, txid batch.Txid) (sets []*state.WriteSet, ok bool, err error) {
	v, err := db.acquire()
	if err != nil {
		return nil, false, err
	}
	defer db.release(v)
	it, err := snapshotOf(v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: txidKey(kindChanges, txid), UpperBound: txidKey(kindChanges, txid+1)})
	if err != nil {
		return nil, false, db.failedRead(err)
	}
	d := changesReader{txid: txid, shards: db.format.Shards}
	for it.First(); it.Valid(); it.Next() {
		d.chunk(it.Key(), append([]byte(nil), it.Value()...)) // the sets refer to it
	}
	if err := db.closed(it, nil); err != nil {
		return nil, false, err
	}
	if d.chunks == 0 {
		return nil, false, nil
	}
	if err := d.done(); err != nil {
		err := batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "read",
			fmt.Errorf("the kept changes of txid %d in %s: %w", txid, db.pebbleDir(), err), remedyChanges)
		err.Pipeline, err.Txid = db.format.Pipeline, txid
		return d.sets, true, err
	}
	return d.sets, true, nil
}

// HasChanges reports whether DB.Changes has those of a txid, without reading them.
func HasChanges(db *DB, txid batch.Txid) (bool, error) {
	first, err := db.value(changesKey(txid, 0))
	return first != nil, err
}

const remedyChanges = "the batch's results are stored separately: check them with `replay --verify`, and restore a savepoint if they are wrong"

// changesReader decodes the chunks of one batch into its write sets.
type changesReader struct {
	txid   batch.Txid
	shards int

	sets   []*state.WriteSet
	writes *[]state.Write // the writes of the current shard; nil before the first shard
	chunks int
	ended  bool
	err    error // the first error; decoding continues only after a wrong checksum
	broken bool
}

func (d *changesReader) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

// chunk decodes the next chunk. The sets will refer to b.
func (d *changesReader) chunk(key, b []byte) {
	n := d.chunks
	d.chunks++
	switch {
	case d.broken:
		return
	case d.ended:
		d.fail(fmt.Errorf("%w: chunk %d follows the last one", enc.ErrMalformed, n))
		return
	case string(key) != string(changesKey(d.txid, n)):
		d.fail(fmt.Errorf("%w: chunk %d is missing", enc.ErrMalformed, n))
		d.broken = true
		return
	case len(b) < 2+changesSum:
		d.fail(fmt.Errorf("%w: chunk %d has %d bytes", enc.ErrMalformed, n, len(b)))
		d.broken = true
		return
	}
	body := b[:len(b)-changesSum]
	if changesChecksum(key, body) != binary.BigEndian.Uint32(b[len(body):]) {
		d.fail(fmt.Errorf("chunk %d: %w", n, errChecksum))
	}
	last := body[len(body)-1]
	d.ended = last == 1
	r := enc.NewReader(body[:len(body)-1])
	err := readVersion(r, "kept changes", changesVersion)
	if last > 1 {
		err = fmt.Errorf("%w: its end is marked %d", enc.ErrMalformed, last)
	}
	for err == nil && len(r.Rest()) > 0 {
		err = d.item(r)
	}
	if err != nil {
		d.fail(fmt.Errorf("chunk %d: %w", n, err))
		d.broken = true
	}
}

func (d *changesReader) item(r *enc.Reader) error {
	kind := r.Byte()
	if kind > itemState && len(d.sets) == 0 || kind > itemShard && d.writes == nil {
		return fmt.Errorf("%w: an item of kind %d belongs to nothing", enc.ErrMalformed, kind)
	}
	switch kind {
	case itemState:
		s := &state.WriteSet{State: r.String(), Digest: r.Uint64(), Writes: r.Varint(), Shards: make([][]state.Write, d.shards)}
		s.DropWindows = readSlice(r, 1, r.Bytes)
		if n := len(d.sets); r.Err() == nil && n > 0 && d.sets[n-1].State >= s.State {
			return fmt.Errorf("%w: state %q comes after state %q", enc.ErrMalformed, s.State, d.sets[n-1].State)
		}
		d.sets = append(d.sets, s)
		d.writes = nil
	case itemShard:
		n := r.Uvarint()
		if r.Err() == nil && n >= uint64(d.shards) {
			return fmt.Errorf("%w: shard %d of %d", enc.ErrMalformed, n, d.shards)
		}
		if r.Err() == nil {
			d.writes = &d.sets[len(d.sets)-1].Shards[n]
		}
	case itemWrite + byte(state.Set), itemWrite + byte(state.Merge), itemWrite + byte(state.Delete):
		w := state.Write{Op: state.Op(kind - itemWrite), Key: r.Bytes()}
		if w.Op != state.Delete {
			w.Value = r.Bytes()
		}
		if r.Err() == nil {
			*d.writes = append(*d.writes, w)
		}
	default:
		return fmt.Errorf("%w: an item of kind %d", enc.ErrMalformed, kind)
	}
	return r.Err()
}

func (d *changesReader) done() error {
	if !d.ended {
		d.fail(fmt.Errorf("%w: its end is missing", enc.ErrMalformed))
	}
	return d.err
}
