package pgserve

import (
	"cmp"
	"context"
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// maxRow is the length of the longest message of a row, as in PostgreSQL.
const maxRow = 1 << 30

// rowMessage describes the message of a row.
type rowMessage struct {
	kind       byte
	head, tail []byte
	// appendValue appends the value of a column. It gives the same bytes each time.
	appendValue func(dst []byte, column int, v value.Value) ([]byte, error)
}

// sendRow sends a DataRow.
func (s *session) sendRow(ctx context.Context, encoders []pgvalue.Encoder, row []value.Value) error {
	var count [2]byte
	binary.BigEndian.PutUint16(count[:], uint16(len(encoders)))
	sized := func(dst []byte, column int, v value.Value) ([]byte, error) {
		return pgvalue.AppendSized(dst, encoders[column], v)
	}
	return s.sendAs(ctx, &rowMessage{kind: 'D', head: count[:], appendValue: sized}, row)
}

// sendAs sends a row. If a value cannot be encoded, it sends nothing.
func (s *session) sendAs(ctx context.Context, m *rowMessage, row []value.Value) error {
	if total, largest := quota.SizeOf(row); total > flushAt {
		return s.sendLarge(ctx, m, row, largest)
	}
	start := s.wire.begin(m.kind)
	s.out = append(s.out, m.head...)
	for i, v := range row {
		out, err := m.appendValue(s.out, i, v)
		if err != nil {
			s.out = s.out[:start]
			return err
		}
		s.out = out
	}
	s.out = append(s.out, m.tail...)
	s.finish(start)
	if len(s.out) < flushAt {
		return nil
	}
	return cmp.Or(s.flush(), context.Cause(ctx))
}

// sendLarge is sendAs with the memory of one value. It encodes each twice, because a message begins with its length.
func (s *session) sendLarge(ctx context.Context, m *rowMessage, row []value.Value, largest int) (err error) {
	const expansion = 2 // as for the text of a bytea
	memory := quota.Open(ctx)
	defer memory.Release()
	if err := memory.Reserve(ctx, expansion*largest, "a value of its result"); err != nil {
		return err
	}
	encoded := make([]byte, 0, largest)
	length := 4 + len(m.head) + len(m.tail)
	for i, v := range row {
		if encoded, err = m.appendValue(encoded[:0], i, v); err != nil {
			return err
		}
		length += len(encoded)
		if length > maxRow {
			return failure(pgerror.ProgramLimitExceeded, "a row of the result is longer than 1 GiB").withHint("select fewer columns")
		}
	}
	s.out = binary.BigEndian.AppendUint32(append(s.out, m.kind), uint32(length))
	s.out = append(s.out, m.head...)
	for i := 0; i < len(row) && s.broken == nil; i++ {
		encoded, s.broken = m.appendValue(encoded[:0], i, row[i])
		if len(s.out)+len(encoded) < flushAt {
			s.out = append(s.out, encoded...)
		} else if s.flush() == nil {
			s.write(encoded)
		}
	}
	s.out = append(s.out, m.tail...)
	return cmp.Or(s.broken, context.Cause(ctx))
}
