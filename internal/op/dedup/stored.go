package dedup

import (
	"encoding/binary"
	"math/bits"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file reads and writes the forms of a key's value that the package's comment describes.

const (
	headerSize = 1 + 8
	longForm   = 0 // the first byte of a value that has its rows in full
)

// hasHeader reports whether a value begins with the byte of a form, and not with a varint.
func hasHeader(val []byte) bool { return len(val) >= headerSize && val[0] < 0x80 }

// shortForm returns the first byte of a value with one row under a TTL. TTLs with the same byte differ by less than a
// factor of two. After such a small edit, the time that is computed for the row is still less than a TTL from its own.
func shortForm(ttl int64) byte { return byte(bits.Len64(uint64(ttl))) }

// wakeOf returns the time at which a key with the given value is forgotten, or plan.NoWake.
func wakeOf(val []byte) int64 {
	if hasHeader(val) {
		return int64(binary.BigEndian.Uint64(val[1:]))
	}
	if at, n := binary.Varint(val); n > 0 {
		return at
	}
	return plan.NoWake
}

// clearTails deletes what a key with the given value has in the index.
func clearTails(x *index.Index, val []byte) {
	if len(val) > headerSize && val[0] == longForm {
		opstate.ClearTails(x)
	}
}

func (p *passedRows) load(val []byte) error {
	p.wake = wakeOf(val)
	p.latest = passedRow{at: unknownTime, expires: p.wake, forgotten: p.wake}
	switch {
	case !hasHeader(val):
		r := enc.NewReader(val)
		r.Varint()
		if len(r.Rest()) > 0 {
			p.latest.expires = r.Varint()
		}
		return r.Done()
	case val[0] == longForm:
		r := enc.NewReader(val[headerSize:])
		p.latest = readLifetime(r, r.Varint())
		if len(r.Rest()) > 0 {
			p.openMaps(r.Bytes(), r.Bytes())
		}
		return r.Done()
	case val[0] == shortForm(p.ttl):
		p.latest.at = p.wake - p.ttl
	}
	return nil
}

func (p *passedRows) save(dst []byte) []byte {
	row := p.latest
	isSingle := !p.usesMaps || p.earlier.Empty()
	switch {
	case isSingle && row.at == unknownTime:
		dst = enc.AppendVarint(dst, row.forgotten)
		if row.expires < row.forgotten {
			dst = enc.AppendVarint(dst, row.expires)
		}
		return dst
	case isSingle && row.expires == row.forgotten && row.expires-row.at == p.ttl:
		return enc.AppendUint64(append(dst, shortForm(p.ttl)), uint64(row.forgotten))
	}
	dst = enc.AppendUint64(append(dst, longForm), uint64(p.wake))
	dst = appendLifetime(enc.AppendVarint(dst, row.at), row)
	if isSingle {
		return dst
	}
	return p.queue.AppendSaved(p.earlier.AppendSaved(dst))
}

// appendLifetime appends what a row has besides its time. The distance from unknownTime wraps around, and back again
// in readLifetime.
func appendLifetime(dst []byte, row passedRow) []byte {
	dst = enc.AppendUvarint(dst, uint64(row.expires-row.at))
	return enc.AppendUvarint(dst, uint64(row.forgotten-row.expires))
}

func readLifetime(r *enc.Reader, at int64) passedRow {
	expires := at + int64(r.Uvarint())
	return passedRow{at: at, expires: expires, forgotten: expires + int64(r.Uvarint())}
}

// rowOf decodes an entry of passedRows.earlier.
func rowOf(e opstate.Entry) passedRow {
	return readLifetime(enc.NewReader(e.Value), opstate.TimeOf(e.Key))
}
