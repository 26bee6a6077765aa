package kafkajournal

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// The topic is a sequence of units. A unit is one transaction: the chunks of at most one record of the store, then a
// head. These are the keys of the Kafka records; pebblestate/README.md describes them.
const (
	keyWrite   = "write"   // a chunk of an appended record
	keyImage   = "image"   // a chunk of a record of an image
	keyHead    = "head"    // a head, as JSON
	keyBarrier = "barrier" // a transaction of its own, with which a new producer finds the journal's end
)

const formatVersion = 1

// head ends a unit. It describes the whole journal as of that unit, so a reader needs only the last one.
type head struct {
	Version int    `json:"version"`
	Seq     uint64 `json:"seq"` // consecutive from 1, unlike Kafka's offsets
	Unit    unit   `json:"unit,omitzero"`

	Token  string      `json:"token,omitempty"` // identifies the lease; empty after a release
	Holder string      `json:"holder,omitempty"`
	Epoch  batch.Epoch `json:"epoch"`

	End   mark  `json:"end"`
	Image image `json:"image,omitzero"`
}

// unit describes the record in the chunks before a head.
type unit struct {
	Key   string `json:"key"`
	Bytes int    `json:"bytes"`
	Image uint64 `json:"image,omitempty"` // From.Seq of the image that the record belongs to
}

// mark is txstate.Mark with the stored field names.
type mark struct {
	Journal uint64     `json:"journal"`
	Offset  int64      `json:"offset"`
	Stamp   uint64     `json:"stamp"`
	Txid    batch.Txid `json:"txid"`
}

// image locates the last complete image.
type image struct {
	Offset int64    `json:"offset"` // of the mark that it was taken at
	Bytes  int64    `json:"bytes"`
	From   position `json:"from"`
	To     int64    `json:"to"`     // the Kafka offset after its last unit
	Writes position `json:"writes"` // every write that the image lacks is at or after this position
}

// position is a boundary between units: the first unit at or after the Kafka offset At has the number Seq.
type position struct {
	At  int64  `json:"at"`
	Seq uint64 `json:"seq"`
}

func (h *head) journalHead() txstate.JournalHead {
	return txstate.JournalHead{End: txstate.Mark(h.End), Image: h.Image.Offset, ImageBytes: h.Image.Bytes, Guarded: true}
}

// needed returns the lowest Kafka offset that the journal still needs. Earlier records can be trimmed.
func (h *head) needed() int64 { return min(h.Image.From.At, h.Image.Writes.At) }

// tip is a head with its place in the topic. The zero value is that of a topic without units.
type tip struct {
	head
	after int64 // the Kafka offset after the head's record
}

// next returns the position of the unit that follows.
func (t *tip) next() position { return position{At: t.after, Seq: t.Seq + 1} }
