package cdc

import (
	"bytes"
	"math"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// DeleteRemedy says what to do about a delete that lacks the table's key.
const DeleteRemedy = "key the table by the primary key, or set REPLICA IDENTITY FULL in the database"

// Event is a change of a database table, as a Sender takes it.
type Event struct {
	Op       debezium.Op
	Position debezium.Position
	Table    string // the qualified name of the database table; empty if it is unknown
	// KeyChange marks the delete and the insert that stand for an update of the key. They have the same position.
	KeyChange bool
	Key, Row  []byte // in the encodings of the table's state
	// Unchanged lists, in ascending order, the columns of Row whose values the event lacks.
	Unchanged []int
	Origin    plan.Origin // the event's record

	// Before is the old row of an update or a delete, with nulls for what is unknown; nil if the event has none.
	Before []byte
	// Unlogged says that the key of a delete may be a filler: see debezium.Event.Unlogged.
	Unlogged bool
	// Unverified says that the event does not show whether its key is a filler: see debezium.Event.Unverified.
	Unverified bool
	// Flattened says that a tombstone need not follow a delete. Only such a tombstone may lack Key.
	Flattened bool
	// Incremental marks a row of an incremental snapshot. Such a snapshot has no end.
	Incremental bool
	// EndsSnapshot marks the last row that a snapshot has read from its table.
	EndsSnapshot bool
	// Unmarked is set for a row of a snapshot that does not say whether it is the first, the last or another.
	Unmarked  bool
	Snapshots debezium.Snapshots // see debezium.Options
	// OneServer and Shards are those of debezium.Options. A topic in the key implies Shards.
	OneServer, Shards bool
	SharedKeys        bool           // see debezium.Options
	Accepted          debezium.Risks // see debezium.Options

	// Time is the event time of a new row, if the table needs it. For another event it is the fallback for Position.Time.
	Time int64
	// Hidden says that the table's condition for removing rows holds for Row.
	Hidden bool

	// detailed is false for the events that the first two releases have stored. They lack Before and Unlogged, and have only the
	// basic position. They have an Origin only if Unchanged is not empty.
	detailed bool
	// These have a meaning only within a batch.
	turn    turn
	arrival debezium.Arrival
}

// moves reports whether the event is half of a key change that can pass a row to the other half.
func (e *Event) moves() bool { return e.KeyChange && e.Position.LSN != 0 }

func (e *Event) change() debezium.Change { return debezium.Change{Op: e.Op, At: e.Position} }

// removal returns the step of a delete or a tombstone.
func (e *Event) removal() step {
	if e.Position.Time == 0 {
		return step{time: e.Time}
	}
	return step{time: Nanos(e.Position.Time)}
}

// Nanos converts the milliseconds of a record or a position to an event time.
func Nanos(millis int64) int64 {
	return min(max(millis, 0), math.MaxInt64/int64(time.Millisecond)) * int64(time.Millisecond)
}

// DeleteOf returns the delete of the old key for an update that changes the key.
func (e *Event) DeleteOf(oldKey []byte) *Event {
	return &Event{
		Op: debezium.OpDelete, Position: e.Position, Table: e.Table, KeyChange: true, Key: oldKey, Origin: e.Origin,
		Before: e.Before, Time: e.Time, SharedKeys: e.SharedKeys, Snapshots: e.Snapshots, Accepted: e.Accepted,
	}
}

// append appends the form in which an event is stored while it waits.
func (e *Event) append(b []byte) []byte {
	b = enc.AppendString(e.Position.Append(enc.AppendBool(append(b, byte(e.Op)), e.KeyChange)), e.Table)
	b = enc.AppendUvarint(enc.AppendBytes(enc.AppendBytes(b, e.Key), e.Row), uint64(len(e.Unchanged)))
	for _, column := range e.Unchanged {
		b = enc.AppendUvarint(b, uint64(column))
	}
	if e.detailed || len(e.Unchanged) > 0 {
		b = enc.AppendVarint(appendPartition(b, e.Origin.Partition), e.Origin.Offset)
	}
	if e.detailed {
		b = enc.AppendBool(enc.AppendBool(enc.AppendNullable(b, e.Before), e.Unlogged), e.Flattened)
		b = enc.AppendBool(enc.AppendBool(enc.AppendVarint(b, e.Time), e.Hidden), e.Unverified)
	}
	return b
}

func appendPartition(b []byte, p batch.Partition) []byte {
	return enc.AppendVarint(enc.AppendString(enc.AppendString(b, p.Source), p.Topic), int64(p.Number))
}

func readPartition(r *enc.Reader) batch.Partition {
	return batch.Partition{Source: r.String(), Topic: r.String(), Number: int32(r.Varint())}
}

// readWaiting reads the events that wait at a key.
func readWaiting(b []byte) (events []Event, _ error) {
	for r := enc.NewReader(b); len(r.Rest()) > 0; {
		e, err := readEvent(r.Bytes())
		if err != nil {
			return nil, err
		}
		events = append(events, e)
	}
	return events, nil
}

func readEvent(b []byte) (Event, error) {
	r := enc.NewReader(b)
	e := Event{Op: debezium.Op(r.Byte()), KeyChange: r.Bool(), Position: debezium.ReadPosition(r), Table: r.String()}
	// The settings are not stored. These values cause no stop, which no edit of the pipeline could end.
	e.SharedKeys = true
	e.Accepted = debezium.AllRisks
	e.Snapshots = debezium.PartialSnapshots
	e.Key, e.Row = r.Bytes(), r.Bytes()
	for range r.Count(1) {
		e.Unchanged = append(e.Unchanged, int(r.Uvarint()))
	}
	if len(r.Rest()) > 0 {
		e.Origin = plan.Origin{Partition: readPartition(r), Offset: r.Varint()}
	}
	e.detailed = len(r.Rest()) > 0
	if e.detailed {
		e.Before = r.Nullable()
		e.Unlogged = r.Bool()
		e.Flattened = r.Bool()
		e.Time = r.Varint()
		e.Hidden = r.Bool()
		e.Unverified = r.Bool()
	}
	return e, r.Done()
}

// describes reports whether e.Before matches row. A null in row matches any value, because a column that is added to a
// table gets its default without an event.
func (e *Event) describes(row []byte) (bool, error) {
	for old := e.Before; len(row) > 0; {
		if len(old) == 0 {
			return false, nil
		}
		v, rowRest, err := value.ViewBinary(row)
		if err != nil {
			return false, err
		}
		_, oldRest, err := value.ViewBinary(old)
		if err != nil || !v.IsNull() && !bytes.Equal(row[:len(row)-len(rowRest)], old[:len(old)-len(oldRest)]) {
			return false, err
		}
		row, old = rowRest, oldRest
	}
	return true, nil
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
			row = append(row, earlier[:len(earlier)-len(earlierRest)]...)
			unchanged = unchanged[1:]
		} else {
			row = append(row, own[:len(own)-len(ownRest)]...)
		}
		own, earlier = ownRest, earlierRest
	}
	return row, nil
}
