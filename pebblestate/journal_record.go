package pebblestate

import (
	"encoding/binary"
	"errors"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/txstate"
)

// A journal record is [stamp 8][stamp of the previous record 8][txid 8][a Pebble batch, compressed with S2], big
// endian. The stamp is the digest of all that follows it, which reveals a modified, missing or reordered record.
const (
	journalHeader = 24
	// recordCost is added to the size of each record in a mark's offset. It accounts for the record's row in the
	// journal, and for the work of applying it.
	recordCost = 256
)

var (
	errRecord = errors.New("a record has a wrong checksum")
	errOrder  = errors.New("a record doesn't follow the one before")
)

// seal encodes a Pebble batch as a journal record. before is the stamp of the previous record.
func seal(before uint64, txid batch.Txid, repr []byte) []byte {
	record := make([]byte, journalHeader+s2.MaxEncodedLen(len(repr)))
	record = record[:journalHeader+len(s2.Encode(record[journalHeader:], repr))]
	binary.BigEndian.PutUint64(record[8:], before)
	binary.BigEndian.PutUint64(record[16:], uint64(txid))
	binary.BigEndian.PutUint64(record, xxhash.Sum64(record[8:]))
	return record
}

// unseal verifies a record and returns its Pebble batch. before is the stamp of the previous record.
func unseal(before uint64, record []byte) ([]byte, error) {
	if len(record) < journalHeader || binary.BigEndian.Uint64(record) != xxhash.Sum64(record[8:]) {
		return nil, errRecord
	}
	if binary.BigEndian.Uint64(record[8:]) != before {
		return nil, errOrder
	}
	return s2.Decode(nil, record[journalHeader:])
}

// markAfter returns the mark after a valid record that follows m.
func markAfter(m txstate.Mark, record []byte) txstate.Mark {
	m.Offset += int64(len(record)) + recordCost
	m.Stamp, m.Txid = binary.BigEndian.Uint64(record), batch.Txid(binary.BigEndian.Uint64(record[16:]))
	return m
}

func appendMark(dst []byte, m txstate.Mark) []byte {
	for _, v := range [...]uint64{m.Journal, uint64(m.Offset), m.Stamp, uint64(m.Txid)} {
		dst = enc.AppendUint64(dst, v)
	}
	return dst
}

func decodeMark(b []byte) (txstate.Mark, error) {
	r := enc.NewReader(b)
	m := txstate.Mark{Journal: r.Uint64(), Offset: int64(r.Uint64()), Stamp: r.Uint64(), Txid: batch.Txid(r.Uint64())}
	return m, r.Done()
}
