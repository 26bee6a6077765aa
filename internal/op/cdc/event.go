package cdc

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// Event is a change of a database table, as Capture takes it.
type Event struct {
	Op       debezium.Op
	Position debezium.Position
	Table    string // the qualified name of the database table; empty if it is unknown
	// KeyChange marks the delete and the insert that stand for an update of the key. They have the same position.
	KeyChange bool
	Key, Row  []byte // in the encodings of the table's state
	// Unchanged lists, in ascending order, the columns of Row whose values the event lacks.
	Unchanged []int
	Origin    plan.Origin // the event's record; it is only sent along with Unchanged
}

// DeleteOf returns the delete of the old key for an update that changes the key.
func (e *Event) DeleteOf(oldKey []byte) *Event {
	return &Event{Op: debezium.OpDelete, Position: e.Position, Table: e.Table, KeyChange: true, Key: oldKey}
}

// AddTo sends the event to the exchange of a Capture. It returns buf, which it uses as scratch memory.
func (e *Event) AddTo(out *plan.Deltas, buf []byte) ([]byte, error) {
	buf = value.AppendKeyInt(buf[:0], 0)
	n := len(buf)
	buf = e.Position.Append(enc.AppendBool(append(buf, byte(e.Op)), e.KeyChange))
	buf = enc.AppendString(buf, e.Table)
	buf = enc.AppendUvarint(enc.AppendBytes(enc.AppendBytes(buf, e.Key), e.Row), uint64(len(e.Unchanged)))
	for _, column := range e.Unchanged {
		buf = enc.AppendUvarint(buf, uint64(column))
	}
	if p := e.Origin.Partition; len(e.Unchanged) > 0 {
		buf = enc.AppendString(enc.AppendString(buf, p.Source), p.Topic)
		buf = enc.AppendVarint(enc.AppendVarint(buf, int64(p.Number)), e.Origin.Offset)
	}
	return buf, out.Add(buf[:n], buf[n:])
}

func readEvent(b []byte) (Event, error) {
	r := enc.NewReader(b)
	e := Event{Op: debezium.Op(r.Byte()), KeyChange: r.Bool(), Position: debezium.ReadPosition(r), Table: r.String()}
	e.Key, e.Row = r.Bytes(), r.Bytes()
	for range r.Count(1) {
		e.Unchanged = append(e.Unchanged, int(r.Uvarint()))
	}
	if len(e.Unchanged) > 0 {
		e.Origin.Partition = batch.Partition{Source: r.String(), Topic: r.String(), Number: int32(r.Varint())}
		e.Origin.Offset = r.Varint()
	}
	return e, r.Done()
}

// filled returns the event's row with its unchanged columns taken from an earlier row.
func (e *Event) filled(earlier []byte) (row []byte, err error) {
	own, unchanged := e.Row, e.Unchanged
	for column := 0; len(own) > 0; column++ {
		var ownRest, earlierRest []byte
		if _, ownRest, err = value.ViewBinary(own); err != nil {
			return nil, err
		}
		if _, earlierRest, err = value.ViewBinary(earlier); err != nil {
			return nil, err
		}
		if len(unchanged) > 0 && unchanged[0] == column {
			row, unchanged = append(row, earlier[:len(earlier)-len(earlierRest)]...), unchanged[1:]
		} else {
			row = append(row, own[:len(own)-len(ownRest)]...)
		}
		own, earlier = ownRest, earlierRest
	}
	return row, nil
}
