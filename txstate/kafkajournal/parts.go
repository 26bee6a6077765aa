package kafkajournal

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A message that fits into a record is the value of a record without a key. A larger one is split into parts. The key
// of a part is three big-endian uint64: a random ID of the message, the part's position in it, and its size.
const partKeyBytes = 24

// maxReserved bounds the memory that the first part of a message can claim.
const maxReserved = 256 << 20

// split passes the records of a message to produce.
func split(message []byte, limit int, produce func(key, value []byte)) {
	if len(message) <= limit {
		produce(nil, message)
		return
	}
	id := rand.Uint64()
	for at := 0; at < len(message); at += limit {
		key := make([]byte, 0, partKeyBytes)
		for _, n := range []uint64{id, uint64(at), uint64(len(message))} {
			key = binary.BigEndian.AppendUint64(key, n)
		}
		produce(key, message[at:min(at+limit, len(message))])
	}
}

// assembly holds the incomplete messages of an inbox, by ID.
type assembly map[uint64]*incomplete

type incomplete struct {
	message []byte
	grown   time.Time
}

// add returns the message that a record completes. It ignores a part that does not continue its message: either the
// message began before the listener did, or its loss has been reported.
func (a assembly) add(r *kgo.Record) (message []byte, complete bool) {
	if len(r.Key) != partKeyBytes {
		return slices.Clip(r.Value), len(r.Key) == 0
	}
	field := binary.BigEndian.Uint64
	id := field(r.Key)
	at := field(r.Key[8:])
	size := field(r.Key[16:])
	m := a[id]
	if m == nil && at == 0 {
		m = &incomplete{message: make([]byte, 0, min(size, maxReserved))}
		a[id] = m
	}
	if m == nil || at != uint64(len(m.message)) {
		return nil, false
	}
	m.message = append(m.message, r.Value...)
	m.grown = time.Now()
	if uint64(len(m.message)) < size {
		return nil, false
	}
	delete(a, id)
	return m.message, true
}

// expire drops the messages that have not grown since a time.
func (a assembly) expire(before time.Time) {
	maps.DeleteFunc(a, func(_ uint64, m *incomplete) bool { return m.grown.Before(before) })
}
