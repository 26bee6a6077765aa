package index

import (
	"bytes"
	"encoding/binary"
	"testing"
)

// emptyCursor counts the seeks in a store without rows. There is one for each row that a read passes.
type emptyCursor struct{ seeks int }

func (c *emptyCursor) Seek(int, []byte) (key, value []byte, err error) {
	c.seeks++
	return nil, nil, nil
}

func (c *emptyCursor) SeekBefore(shard int, to []byte) (key, value []byte, err error) {
	return c.Seek(shard, to)
}

func TestAStepperEmptiesAQueueFromBothEndsInLinearTime(t *testing.T) {
	const count = 2000
	rowOf := func(n int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(n)) }
	cursor := new(emptyCursor)
	x := Index{Open: func() Cursor { return cursor }}
	rows := x.Part(0)
	var s Stepper
	s.Reset(rows, nil)
	insert := func(n int) {
		rows.Set(rowOf(n), []byte{1})
		s.Inserted(rowOf(n))
	}
	take := func(step func([]byte) (row, value []byte), bound, want int) {
		row, _ := step(rowOf(bound))
		if !bytes.Equal(row, rowOf(want)) {
			t.Fatalf("got row %x, want %x", row, rowOf(want))
		}
		rows.Delete(row)
	}
	for n := range count {
		insert(n)
	}
	for n := range count / 2 {
		take(s.Next, 0, n)
		take(s.Previous, count, count-1-n)
		insert(n / 2) // among the deleted rows
		take(s.Next, 0, n/2)
	}
	if limit := 2 * count * minGapRows; cursor.seeks > limit {
		t.Errorf("%d seeks, want at most %d", cursor.seeks, limit)
	}
}
