package dedup

import (
	"encoding/binary"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file reads and writes the forms of a key's value that the package's comment describes.

const headerSize = 1 + 8

// The first byte of a value that has a header.
const (
	longForm  = 0 // the rows in full
	shortForm = 1 // one row that was on time, under a TTL of whole seconds
	nullForm  = 2 // the last rows of the key that is all null
)

const second = int64(time.Second)

// hasHeader reports whether a value begins with the byte of a form, and not with a varint.
func hasHeader(val []byte) bool { return len(val) >= headerSize && val[0] < 0x80 }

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
	case val[0] == shortForm:
		r := enc.NewReader(val[headerSize:])
		p.latest.at = p.wake - int64(r.Uvarint())*second
		return r.Done()
	}
	r := enc.NewReader(val[headerSize:])
	p.latest = readLifetime(r, r.Varint())
	if len(r.Rest()) > 0 {
		p.openMaps(r.Bytes(), r.Bytes())
	}
	return r.Done()
}

func (p *passedRows) save(dst []byte) []byte {
	row := p.latest
	isSingle := !p.usesMaps || p.earlier.Empty()
	ttl := row.expires - row.at // which differs from p.ttl after an edit
	switch {
	case isSingle && row.at == unknownTime:
		dst = enc.AppendVarint(dst, row.forgotten)
		if row.expires < row.forgotten {
			dst = enc.AppendVarint(dst, row.expires)
		}
		return dst
	case isSingle && row.expires == row.forgotten && ttl%second == 0:
		dst = enc.AppendUint64(append(dst, shortForm), uint64(row.forgotten))
		return enc.AppendUvarint(dst, uint64(ttl/second))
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
