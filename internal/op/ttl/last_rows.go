package ttl

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// SpilledRows holds a task's last rows of each key of a table on disk. When rows expire depends on how they are divided
// into deltas, so the task must send one for each key, however often it runs out of memory. The zero value is empty.
type SpilledRows struct {
	sorter *spill.Sorter
	entry  []byte
}

// Empty reports whether no row has been added since the last Send.
func (s *SpilledRows) Empty() bool { return s.sorter == nil }

// Add copies a row, which replaces the earlier ones of its key. at is the latest event time of the rows that it stands for.
func (s *SpilledRows) Add(space *spill.Space, key []byte, at int64, delta []byte) {
	if s.sorter == nil {
		s.sorter = space.NewSorter()
	}
	s.entry = append(AppendTimed(s.entry[:0], at), delta...)
	s.sorter.Add(0, spill.Entry{Key: key, Value: s.entry})
}

// Send passes on the last row of each key, with the latest of its times, and empties s.
func (s *SpilledRows) Send(send func(key []byte, at int64, delta []byte) error) error {
	rows := s.sorter.Drain()
	*s = SpilledRows{}
	var key, delta []byte
	for more := rows.Next(); more; {
		key = append(key[:0], rows.Key...)
		at := enc.NewReader(rows.Value).Varint()
		for ; more && bytes.Equal(key, rows.Key); more = rows.Next() {
			r := enc.NewReader(rows.Value)
			at = max(at, r.Varint())
			delta = append(delta[:0], r.Rest()...)
		}
		if err := send(key, at, delta); err != nil {
			return err
		}
	}
	return rows.Err()
}
