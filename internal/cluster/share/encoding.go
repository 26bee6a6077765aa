package share

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// version is the first byte of every note, request and reply, and of every record that is not a part.
	version = 1
	// partVersion is the first byte of a part. Releases that know no parts stop there.
	partVersion = 2
)

// decode calls read for what follows the version, and checks that nothing remains.
func decode(b []byte, read func(r *enc.Reader) error) error {
	r := enc.NewReader(b)
	if v := r.Byte(); v != version && r.Err() == nil {
		return fmt.Errorf("it has version %d, and this build knows version %d", v, version)
	}
	if err := read(r); err != nil {
		return err
	}
	return r.Done()
}

// position is a place in a slot's journal, after the record of a committed batch. It is the note of the local database.
type position struct {
	generation uint64
	mark       txstate.Mark
	receipts   deliver.Receipts // the receipts of the batches up to the mark
}

// after returns the position that follows a record.
func (p position) after(record prepared) position {
	return position{p.generation, record.mark, p.receipts.Then(record.receipts)}
}

// appendReceipts appends the last field of a note or a record. It is left out if it is empty, as release 7c4376b5 did.
func appendReceipts(b []byte, r deliver.Receipts) []byte {
	if r == "" {
		return b
	}
	return enc.AppendString(b, string(r))
}

func readReceipts(r *enc.Reader) deliver.Receipts {
	if len(r.Rest()) == 0 {
		return ""
	}
	return deliver.Receipts(r.String())
}

func (p position) encode() []byte { return appendReceipts(p.encodeMark(), p.receipts) }

func (p position) encodeMark() []byte {
	b := []byte{version}
	for _, v := range [...]uint64{p.generation, p.mark.Journal, uint64(p.mark.Offset), p.mark.Stamp, uint64(p.mark.Txid)} {
		b = enc.AppendUint64(b, v)
	}
	return b
}

func (p *position) readMark(r *enc.Reader) {
	p.generation = r.Uint64()
	p.mark = txstate.Mark{Journal: r.Uint64(), Offset: int64(r.Uint64()), Stamp: r.Uint64(), Txid: batch.Txid(r.Uint64())}
}

func decodePosition(b []byte) (p position, err error) {
	err = decode(b, func(r *enc.Reader) error {
		p.readMark(r)
		p.receipts = readReceipts(r)
		return nil
	})
	return p, err
}

// header is the first record of an image. Pages follow it.
type header struct {
	position
	shards int
}

func (h header) encode() []byte {
	return appendReceipts(enc.AppendUvarint(h.encodeMark(), uint64(h.shards)), h.receipts)
}

func decodeHeader(b []byte) (h header, err error) {
	err = decode(b, func(r *enc.Reader) error {
		h.readMark(r)
		h.shards, h.receipts = int(r.Uvarint()), readReceipts(r)
		return nil
	})
	return h, err
}

// write is the record of a prepared batch, or of one of its parts.
type write struct {
	part      int  // from 1; 0 if the batch has no parts
	more      bool // another part follows
	ref       protocol.Ref
	committed batch.Txid
	sets      []*state.WriteSet
	output    []byte           // what the slot delivers; it is left out if it is empty and last
	receipts  deliver.Receipts // the receipts of this batch alone
}

func (w *write) encode() []byte {
	size := 64 + len(w.output) + len(w.receipts)
	for _, set := range w.sets {
		for _, writes := range set.Shards {
			for i := range writes {
				size += len(writes[i].Key) + len(writes[i].Value) + 5
			}
		}
	}
	b := make([]byte, 0, size+size/16)
	if w.part > 0 {
		b = enc.AppendBool(enc.AppendUvarint(append(b, partVersion), uint64(w.part)), w.more)
	}
	b = append(b, version)
	for _, v := range [...]uint64{
		uint64(w.ref.Txid), uint64(w.ref.Attempt.Epoch), uint64(w.ref.Attempt.N), uint64(w.committed), uint64(len(w.sets)),
	} {
		b = enc.AppendUvarint(b, v)
	}
	for _, set := range w.sets {
		b = enc.AppendUvarint(enc.AppendString(b, set.State), uint64(len(set.DropWindows)))
		for _, start := range set.DropWindows {
			b = enc.AppendBytes(b, start)
		}
		for shard, writes := range set.Shards {
			if len(writes) == 0 {
				continue
			}
			b = enc.AppendUvarint(enc.AppendUvarint(b, uint64(len(writes))), uint64(shard))
			for i := range writes {
				b = enc.AppendBytes(enc.AppendBytes(append(b, byte(writes[i].Op)), writes[i].Key), writes[i].Value)
			}
		}
		b = append(b, 0)
	}
	if len(w.output) > 0 || w.receipts != "" {
		b = enc.AppendBytes(b, w.output)
	}
	return appendReceipts(b, w.receipts)
}

// decodeWrite returns write sets that refer to b, without digests and counts.
func decodeWrite(b []byte, shards int) (w write, err error) {
	if len(b) > 0 && b[0] == partVersion {
		r := enc.NewReader(b[1:])
		w.part, w.more = int(r.Uint32()), r.Bool()
		if err := r.Err(); err != nil {
			return w, err
		}
		b = r.Rest()
	}
	err = decode(b, func(r *enc.Reader) error {
		w.ref.Txid = batch.Txid(r.Uvarint())
		w.ref.Attempt = batch.Attempt{Epoch: batch.Epoch(r.Uvarint()), N: r.Uint32()}
		w.committed = batch.Txid(r.Uvarint())
		for range r.Count(3) {
			set := &state.WriteSet{State: r.String(), Shards: make([][]state.Write, shards)}
			for range r.Count(1) {
				set.DropWindows = append(set.DropWindows, r.Bytes())
			}
			for n := r.Count(3); n > 0; n = r.Count(3) {
				shard, writes := r.Uvarint(), make([]state.Write, n)
				for i := range writes {
					writes[i] = state.Write{Op: state.Op(r.Byte()), Key: r.Bytes(), Value: r.Bytes()}
					if writes[i].Op > state.Delete {
						return fmt.Errorf("%w: operation %d", enc.ErrMalformed, writes[i].Op)
					}
				}
				if shard >= uint64(shards) {
					return fmt.Errorf("%w: shard %d of %d", enc.ErrMalformed, shard, shards)
				}
				set.Shards[shard] = writes
			}
			w.sets = append(w.sets, set)
		}
		if len(r.Rest()) > 0 {
			w.output, w.receipts = r.Bytes(), readReceipts(r)
		}
		return nil
	})
	return w, err
}

// cursor is the first row that a read may return.
type cursor struct {
	state string
	shard int
	key   []byte
}

func (c *cursor) append(b []byte) []byte {
	return enc.AppendNullable(enc.AppendVarint(enc.AppendString(b, c.state), int64(c.shard)), c.key)
}

func readCursor(r *enc.Reader) cursor {
	return cursor{state: r.String(), shard: int(r.Varint()), key: r.Nullable()}
}

// page is some rows of one state: the reply to a request, or a record of an image.
type page struct {
	state  string
	rows   []pebblestate.Row
	more   bool
	next   cursor           // where the next page begins, if more is set
	shards int              // the number of shards in the store
	size   pebblestate.Size // in reply to opSize and opDiskBytes
}

func (p *page) encode() []byte {
	size := 64
	for _, row := range p.rows {
		size += len(row.Key) + len(row.Value) + 4
	}
	b := enc.AppendUvarint(enc.AppendString(append(make([]byte, 0, size), version), p.state), uint64(len(p.rows)))
	for _, row := range p.rows {
		b = enc.AppendBytes(enc.AppendBytes(b, row.Key), row.Value)
	}
	b = enc.AppendUvarint(p.next.append(enc.AppendBool(b, p.more)), uint64(p.shards))
	return enc.AppendVarint(enc.AppendVarint(b, p.size.Keys), p.size.Bytes)
}

// decodePage returns rows that refer to b.
func decodePage(b []byte) (p page, err error) {
	err = decode(b, func(r *enc.Reader) error {
		p.state = r.String()
		p.rows = make([]pebblestate.Row, r.Count(2))
		for i := range p.rows {
			p.rows[i] = pebblestate.Row{Key: r.Bytes(), Value: r.Bytes()}
		}
		p.more = r.Bool()
		p.next = readCursor(r)
		p.shards = int(r.Uvarint())
		p.size = pebblestate.Size{Keys: r.Varint(), Bytes: r.Varint()}
		return nil
	})
	return p, err
}

func decodeReply(b []byte) (page, error) {
	p, err := decodePage(b)
	if err != nil {
		return p, internalError("a reply with rows: %w", err)
	}
	return p, nil
}

func (p *page) putRows(put pebblestate.PutRows) error {
	if len(p.rows) == 0 {
		return nil
	}
	return put(p.state, p.rows)
}
