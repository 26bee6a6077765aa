package keyedwindow

import (
	"cmp"
	"encoding/binary"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// Aggregate combines the cells of a window's rows.
type Aggregate struct {
	// Merge appends the combination of two deltas, a before b.
	Merge func(dst, a, b []byte) ([]byte, error)
	// Update appends the value of a window whose value was old (nil: it had none), after delta.
	Update func(dst, old, delta []byte) ([]byte, error)
	// Lists says that the cells have a list of collect, and that both functions are aggcell.Merge.
	Lists bool
	// Custom is set for a user's aggregate. Tasks then send a custom.Delta in the place of cells.
	Custom *custom.Aggregate
}

// RowKind says why a row is emitted.
type RowKind byte

// The kinds of rows.
const (
	Update RowKind = iota + 1 // the window has changed in this batch
	Final                     // it has closed
	Late                      // no window takes it in
	Merged                    // the window no longer exists with these bounds; it has no cells
)

// Row is what an operator emits. Start and End are the window's bounds, in nanoseconds since 1970 or in numbers of
// values. Cells are the window's value. For a late row, Start is the event time and Cells is the sender's Delta.Wire.
type Row struct {
	Kind       RowKind
	Timing     window.Timing // as plan.TaskContext.Timing
	Start, End int64
	Cells      []byte
}

// timingShift is where the timing begins in the first byte of a row.
const timingShift = 4

// AppendRow appends r as an operator emits it.
func AppendRow(dst []byte, r Row) []byte {
	dst = binary.AppendVarint(append(dst, byte(r.Kind)|byte(r.Timing)<<timingShift), r.Start)
	return append(binary.AppendVarint(dst, r.End), r.Cells...)
}

// ReadRow decodes what an operator emits.
func ReadRow(b []byte) (Row, error) {
	r := enc.NewReader(b)
	head := r.Byte()
	row := Row{Kind: RowKind(head & (1<<timingShift - 1)), Timing: window.Timing(head >> timingShift), Start: r.Varint(), End: r.Varint()}
	row.Cells = r.Rest()
	return row, r.Err()
}

// StoredSession returns the group and the Update of a row in the output of sessions.
func StoredSession(key, cells []byte) (group []byte, _ Row, _ error) {
	start, key, errStart := value.DecodeKey(key)
	end, group, errEnd := value.DecodeKey(key)
	if err := cmp.Or(errStart, errEnd); err != nil {
		return nil, Row{}, err
	}
	return group, Row{Kind: Update, Start: start.Nanos(), End: end.Nanos(), Cells: cells}, nil
}

// AppendIdentity appends what tells a window of a group from all others for the operators downstream.
func AppendIdentity(dst, group []byte, r Row) []byte {
	return value.AppendKeyInt(value.AppendKeyInt(append(dst, group...), r.Start), r.End)
}

// SessionKeyOf returns the key in the output of sessions for the result of AppendIdentity, or nil for any other identity.
func SessionKeyOf(identity []byte) []byte {
	for rest := identity; len(rest) > 0; {
		group := identity[:len(identity)-len(rest)]
		start, after, err := value.DecodeKey(rest)
		if err != nil {
			return nil
		}
		end, last, err := value.DecodeKey(after)
		if err == nil && len(last) == 0 && start.Kind() == value.Int && end.Kind() == value.Int {
			return sessionKey(nil, start.Int(), end.Int(), group)
		}
		rest = after
	}
	return nil
}

// Delta is one value as a session takes it.
type Delta struct {
	Time int64 // the event time
	// Length is how much later the last event is, if the delta combines several that are in one session and cannot be late.
	Length int64
	// Origin is set if the row may be late.
	Origin *Origin
	Wire   []byte // the row, if late rows are forwarded
	Cells  []byte // its delta
}

// Origin locates the record of a row that may be late, and holds the record or the row as text.
type Origin struct {
	Partition         batch.Partition
	Offset, Timestamp int64
	Key, Value        []byte
}

// The first byte of a delta.
const (
	deltaTimely byte = iota
	deltaMayBeLate
	deltaCombined
)

// AppendDelta appends d as Session takes it.
func AppendDelta(dst []byte, d *Delta) []byte {
	if d.Origin == nil {
		if d.Length == 0 {
			dst = binary.AppendVarint(append(dst, deltaTimely), d.Time)
		} else {
			dst = binary.AppendVarint(binary.AppendVarint(append(dst, deltaCombined), d.Time), d.Length)
		}
		return append(dst, d.Cells...)
	}
	o := d.Origin
	dst = binary.AppendVarint(append(dst, deltaMayBeLate), d.Time)
	dst = enc.AppendString(dst, o.Partition.Source)
	dst = enc.AppendString(dst, o.Partition.Topic)
	dst = binary.AppendVarint(dst, int64(o.Partition.Number))
	dst = binary.AppendVarint(dst, o.Offset)
	dst = binary.AppendVarint(dst, o.Timestamp)
	dst = enc.AppendNullable(enc.AppendNullable(dst, o.Key), o.Value)
	dst = enc.AppendBytes(dst, d.Wire)
	return append(dst, d.Cells...)
}

// ReadDelta decodes the result of AppendDelta.
func ReadDelta(b []byte) (d Delta, err error) {
	r := enc.NewReader(b)
	kind := r.Byte()
	d.Time = r.Varint()
	switch kind {
	case deltaCombined:
		d.Length = r.Varint()
	case deltaMayBeLate:
		o := &Origin{}
		o.Partition.Source, o.Partition.Topic = string(r.Bytes()), string(r.Bytes())
		o.Partition.Number = int32(r.Varint())
		o.Offset, o.Timestamp = r.Varint(), r.Varint()
		o.Key, o.Value = r.Nullable(), r.Nullable()
		d.Origin, d.Wire = o, r.Bytes()
	}
	d.Cells = r.Rest()
	return d, r.Err()
}

// KeptName returns the name of the operator's own state, given that of its output.
func KeptName(rows string) string { return plan.RoleOpen.Of(rows) }

func schemas(rows, typ string, key, values []state.Column) (kept, out state.Schema) {
	kept = state.Schema{Name: KeptName(rows), Kind: "opaque", Key: key}
	out = state.Schema{Name: rows, Kind: "aggregate", Values: values}
	out.Key = append([]state.Column{{Name: "window_start", Type: typ}, {Name: "window_end", Type: typ}}, key...)
	return kept, out
}

// SessionSchemas returns the schemas of a Session's own state and of its output.
func SessionSchemas(rows string, key, values []state.Column) (kept, out state.Schema) {
	return schemas(rows, "timestamp", key, values)
}

// CountSchemas returns the schemas of a Count's own state and of its output.
func CountSchemas(rows string, key, values []state.Column) (kept, out state.Schema) {
	return schemas(rows, "int", key, values)
}

func sessionKey(dst []byte, start, end int64, key []byte) []byte {
	return append(value.AppendKeyTime(value.AppendKeyTime(dst, start), end), key...)
}

// countKey returns the key of a count window's row. A trailing window that starts before the first row has the start 0.
func countKey(dst []byte, start, end int64, key []byte) []byte {
	return append(value.AppendKeyInt(value.AppendKeyInt(dst, max(start, 0)), end), key...)
}

// afterBounds removes the window's start and end from a key. A malformed key has no row, so its result is irrelevant.
func afterBounds(key []byte) []byte {
	_, key, _ = value.DecodeKey(key)
	_, key, _ = value.DecodeKey(key)
	return key
}

// MergeInto returns the Aggregate.Update of cells that are merged: the first delta is the value.
func MergeInto(merge func(dst, a, b []byte) ([]byte, error)) func(dst, old, delta []byte) ([]byte, error) {
	return func(dst, old, delta []byte) ([]byte, error) {
		if old == nil {
			return append(dst, delta...), nil
		}
		return merge(dst, old, delta)
	}
}
