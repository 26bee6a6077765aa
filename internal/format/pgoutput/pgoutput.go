// Package pgoutput decodes what PostgreSQL sends during logical replication: the frames of the streaming protocol, and
// in them the messages of the plugin pgoutput, in protocol version 1 with values as text. It does no I/O, and copies no
// values.
package pgoutput

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/format/rowchange"
)

// LSN is a position in the server's write-ahead log.
type LSN uint64

func (l LSN) String() string { return fmt.Sprintf("%X/%X", uint32(l>>32), uint32(l)) }

// ParseLSN is the inverse of LSN.String.
func ParseLSN(text string) (LSN, error) {
	high, low, _ := strings.Cut(text, "/")
	h, errHigh := strconv.ParseUint(high, 16, 32)
	l, errLow := strconv.ParseUint(low, 16, 32)
	if errHigh != nil || errLow != nil {
		return 0, fmt.Errorf("%q is not a position in the log", text)
	}
	return LSN(h<<32 | l), nil
}

// MarshalText implements encoding.TextMarshaler.
func (l LSN) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *LSN) UnmarshalText(text []byte) (err error) {
	*l, err = ParseLSN(string(text))
	return err
}

// Kind is the type of a message.
type Kind byte

// The kinds of messages. Keepalive is a frame of its own. Other stands for the messages that say nothing about rows:
// origins, types and streamAbort. Logical is a message of pg_logical_emit_message.
const (
	Other     Kind = 0
	Keepalive Kind = 'k'
	Begin     Kind = 'B'
	Commit    Kind = 'C'
	Relation  Kind = 'R'
	Insert    Kind = 'I'
	Update    Kind = 'U'
	Delete    Kind = 'D'
	Truncate  Kind = 'T'
	Logical   Kind = 'M'
)

// Column is a column of a relation.
type Column struct {
	Name string
	Key  bool // it is part of the replica identity
	// Type and Modifier are atttypid and atttypmod in pg_attribute.
	Type     uint32
	Modifier int32
}

// Message is a decoded frame. Only the fields of its kind are set.
type Message struct {
	Kind Kind
	// LSN is where the commit record begins for Begin, and where it ends for Commit. For Keepalive, it is the end of
	// the log that the server has decoded. For Logical, it is the result of pg_logical_emit_message.
	LSN LSN
	// Time is that of the commit, for Commit.
	Time time.Time
	// XID identifies the transaction of Begin.
	XID uint32
	// Reply says that a Keepalive asks for a status at once.
	Reply bool

	// OID identifies the relation of Relation, Insert, Update and Delete.
	OID uint32
	// Full and Columns describe a Relation. Full says that its replica identity is the whole row. The caller may keep
	// Columns.
	Full    bool
	Columns []Column
	// Old is the old row of Delete. An Update has one only if it changes the replica identity, or if that is the whole
	// row. Columns outside the identity are null.
	Old []rowchange.Cell
	// New is the new row of Insert and Update.
	New []rowchange.Cell
	// Truncated lists the relations of Truncate.
	Truncated []uint32
	// Content is that of Logical.
	Content []byte
}

// epoch is the origin of the protocol's times.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// Decode reads the content of a CopyData message. It reuses the slices of m, and its cells refer to the frame.
func (m *Message) Decode(frame []byte) error {
	r := reader{rest: frame}
	switch kind := r.byte(); kind {
	case 'k':
		m.Kind, m.LSN = Keepalive, LSN(r.uint64())
		r.uint64() // the server's clock
		m.Reply = r.byte() != 0
	case 'w':
		r.take(3 * 8) // two positions and the server's clock
		m.decodePlugin(&r)
	default:
		r.fail(fmt.Errorf("unknown frame %q", kind))
	}
	if len(r.rest) > 0 {
		r.fail(errors.New("it is longer than its content"))
	}
	if r.err != nil {
		return fmt.Errorf("malformed replication message: %w", r.err)
	}
	return nil
}

// streamAbort revokes the changes of a transaction that were streamed before its end. Protocol version 1 streams none, so
// there is nothing to undo. PostgreSQL 18 still sends it, for the savepoints of a large transaction that was rolled back.
const streamAbort Kind = 'A'

func (m *Message) decodePlugin(r *reader) {
	m.Kind = Kind(r.byte())
	m.Old = m.Old[:0]
	m.New = m.New[:0]
	switch m.Kind {
	case Begin:
		m.LSN = LSN(r.uint64())
		r.uint64() // the time of the commit
		m.XID = r.uint32()
	case Commit:
		r.take(1 + 8) // flags, and where the commit record begins
		m.LSN = LSN(r.uint64())
		m.Time = time.UnixMicro(epoch.UnixMicro() + int64(r.uint64()))
	case Relation:
		m.decodeRelation(r)
	case Insert, Update, Delete:
		m.decodeRows(r)
	case Truncate:
		n := r.uint32()
		r.byte() // CASCADE and RESTART IDENTITY
		m.Truncated = m.Truncated[:0]
		for ; n > 0 && r.err == nil; n-- {
			m.Truncated = append(m.Truncated, r.uint32())
		}
	case Logical:
		r.byte() // whether it is transactional
		m.LSN = LSN(r.uint64())
		r.string() // the prefix
		m.Content = r.take(r.uint32())
	case 'O', 'Y':
		m.Kind, r.rest = Other, nil
	case streamAbort:
		m.Kind = Other
		r.take(2 * 4) // the IDs of the transaction and the subtransaction
	default:
		r.fail(fmt.Errorf("unknown message %q", byte(m.Kind)))
	}
}

func (m *Message) decodeRelation(r *reader) {
	m.OID = r.uint32()
	r.string() // the schema
	r.string() // the name
	m.Full, m.Columns = r.byte() == 'f', nil
	for n := r.uint16(); n > 0 && r.err == nil; n-- {
		key := r.byte()&1 != 0
		m.Columns = append(m.Columns, Column{Name: r.string(), Key: key, Type: r.uint32(), Modifier: int32(r.uint32())})
	}
}

func (m *Message) decodeRows(r *reader) {
	m.OID = r.uint32()
	tag := r.byte()
	if m.Kind != Insert && (tag == 'K' || tag == 'O') {
		m.Old = r.cells(m.Old)
		if m.Kind == Delete {
			return
		}
		tag = r.byte()
	}
	if m.Kind == Delete || tag != 'N' {
		r.fail(fmt.Errorf("unexpected row %q", tag))
	}
	m.New = r.cells(m.New)
}

// AppendStatus appends the frame in which a client reports its progress. The server may discard its log up to flushed.
// If that is 0, the frame confirms nothing. reply asks for a Keepalive.
func AppendStatus(dst []byte, received, flushed LSN, now time.Time, reply bool) []byte {
	dst = append(dst, 'r')
	for _, n := range [...]uint64{uint64(received), uint64(flushed), uint64(flushed), uint64(now.Sub(epoch).Microseconds())} {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	if reply {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// reader reads the fields of a frame. After an error it returns zeros.
type reader struct {
	rest []byte
	err  error
}

var errShort = errors.New("it ends too early")

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.rest = nil
}

// take returns the next n bytes, or nil after an error.
func (r *reader) take(n uint32) []byte {
	if uint64(n) > uint64(len(r.rest)) {
		r.fail(errShort)
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// number reads an unsigned integer of n bytes.
func (r *reader) number(n uint32) (v uint64) {
	for _, b := range r.take(n) {
		v = v<<8 | uint64(b)
	}
	return v
}

func (r *reader) byte() byte     { return byte(r.number(1)) }
func (r *reader) uint16() uint16 { return uint16(r.number(2)) }
func (r *reader) uint32() uint32 { return uint32(r.number(4)) }
func (r *reader) uint64() uint64 { return r.number(8) }

func (r *reader) string() string {
	text, rest, ok := bytes.Cut(r.rest, []byte{0})
	r.rest = rest
	if !ok {
		r.fail(errShort)
	}
	return string(text)
}

func (r *reader) cells(dst []rowchange.Cell) []rowchange.Cell {
	for n := r.uint16(); n > 0 && r.err == nil; n-- {
		switch kind := r.byte(); kind {
		case 'n':
			dst = append(dst, rowchange.Cell{})
		case 'u':
			dst = append(dst, rowchange.Cell{Unchanged: true})
		case 't':
			dst = append(dst, rowchange.Cell{Text: r.take(r.uint32())})
		default:
			r.fail(fmt.Errorf("unknown kind of value %q", kind))
		}
	}
	return dst
}
