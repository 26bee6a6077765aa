// Package state defines the schemas that describe a pipeline's states, and the write sets by which a batch changes
// them.
//
// A state maps encoded keys to encoded values. Keys are assigned to shards by hash, and writes within a shard are
// ordered by key. internal/base/value defines the order-preserving key encoding, and package agg the self-describing value
// encoding.
package state

import (
	"context"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/window"
)

// Column is one field of a state's rows.
type Column struct {
	Name string `json:"name"`
	// Type is the name of a value kind: "string", "int", "float", "decimal", "bool", "timestamp", "bytes", "list", "any".
	Type string `json:"type"`
	// Agg names the aggregate that a value column holds ("count", "sum", …); empty for keys.
	Agg string `json:"agg,omitempty"`
}

// Window describes the windows of a windowed state. Each key begins with the window's start, as an order-preserving
// timestamp. If windows overlap (Slide), the window's end follows.
type Window struct {
	Size      int64 `json:"size"`            // nanoseconds
	Offset    int64 `json:"offset"`          // nanoseconds from the epoch
	Retention int64 `json:"retention"`       // nanoseconds of batch time after the window closed
	Slide     int64 `json:"slide,omitempty"` // nanoseconds from one start to the next; 0: Size
	// Zone is the time zone of the window boundaries, such as Europe/Berlin; empty for UTC.
	Zone string `json:"zone,omitempty"`
	// Calendar reports that the windows are calendar months. Size and Slide then count 31 days for each month, and Zone is
	// not empty.
	Calendar bool `json:"calendar,omitempty"`
	// ByBatch reports that the windows use batch timestamps (processing time) instead of event time.
	ByBatch bool `json:"by_batch,omitempty"`
	// AllowedLateness is how long after its end a window closes, in nanoseconds of event time.
	AllowedLateness int64 `json:"allowed_lateness,omitempty"`
}

// Layout returns the layout of the window boundaries. Zone must be a known time zone.
func (w *Window) Layout() window.Layout {
	l := window.Layout{Size: w.Size, Slide: w.Slide, Offset: w.Offset, Calendar: w.Calendar}
	if w.Zone != "" {
		var err error
		if l.Zone, err = window.LoadZone(w.Zone); err != nil {
			panic("state: " + err.Error())
		}
	}
	return l
}

// End returns the end of the window with the given start, both in nanoseconds since 1970. It returns math.MaxInt64 on
// overflow.
func (w *Window) End(start int64) int64 {
	if w.Zone != "" {
		l := w.Layout()
		return l.End(start)
	}
	if start > math.MaxInt64-w.Size {
		return math.MaxInt64
	}
	return start + w.Size
}

// ClosingTime returns the watermark that closes the window with the given start: its end plus the allowed lateness. It
// returns math.MaxInt64 on overflow.
func (w *Window) ClosingTime(start int64) int64 {
	return min(w.End(start), math.MaxInt64-w.AllowedLateness) + w.AllowedLateness
}

// Columns returns the window columns that begin each key.
func (w *Window) Columns() []Column {
	cols := []Column{{Name: "window_start", Type: "timestamp"}}
	if w.Slide != 0 {
		cols = append(cols, Column{Name: "window_end", Type: "timestamp"})
	}
	return cols
}

// Schema describes one state. It is stored with the state, so that a query needs neither program nor file.
type Schema struct {
	Name string `json:"name"`
	// Kind is "aggregate" (values are agg cells), "rows" (values are encoded rows of the columns in Values), or
	// "opaque" (the owner's own encoding; Values, if set, lists its content in order).
	Kind   string   `json:"kind"`
	Key    []Column `json:"key"`
	Values []Column `json:"values"`
	Window *Window  `json:"window,omitempty"`
}

// Op is what a Write does.
type Op uint8

const (
	Set    Op = iota // the value is replaced
	Merge            // the value is a delta, merged by aggcell.Merge
	Delete           // the key is removed
)

// Write is one change. Key and Value are encoded.
type Write struct {
	Op    Op
	Key   []byte
	Value []byte
}

// WriteSet is one batch's changes to one state. Each shard's writes are in key order, with each key at most once. It
// must not be modified after it is passed on.
type WriteSet struct {
	State string
	// Shards[i] are the writes of shard i; its length is the pipeline's number of shards.
	Shards [][]Write
	// Spilled, if not nil, holds the writes, and the elements of Shards are empty. Pieces and Find read both forms.
	Spilled Spilled
	// DropWindows removes all rows of windows (encoded starts), before Shards is applied.
	DropWindows [][]byte
	// DropSpans, if set, hold the same rows as DropWindows in fewer ranges of keys, in ascending order.
	DropSpans []Span
	// Digest is the digest of the logical change.
	Digest uint64
	Writes int64
}

// Span holds the keys with From <= key < To.
type Span struct{ From, To []byte }

// Reader reads a state at one point: committed, or with the writes of batches in flight on top.
type Reader interface {
	// Get returns the value of key, or ok = false. The value may be used until the next call.
	Get(ctx context.Context, key []byte) (value []byte, ok bool, err error)
}

// IndexMark begins the key of each row of an operator's ordered index, and no other key. The row's shard follows it, in
// two bytes, big endian.
const IndexMark = 0xff

// IsIndexKey reports whether a key is that of a row of an operator's ordered index.
func IsIndexKey(key []byte) bool { return len(key) > 3 && key[0] == IndexMark }

// ShardOf returns the shard of a key. It is part of the storage format: xxhash64 with seed 0, modulo the number of
// shards. The key of a row of an index names its shard.
func ShardOf(key []byte, shards int) int {
	var n uint64
	if IsIndexKey(key) {
		n = uint64(key[1])<<8 | uint64(key[2])
	} else {
		n = xxhash.Sum64(key)
	}
	if shards > 0 && shards&(shards-1) == 0 { // a division can take longer than the hash
		return int(n & uint64(shards-1))
	}
	return int(n % uint64(shards))
}
