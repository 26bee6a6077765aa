package replica

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// kind is the first byte of a delta. Its turn follows, and then its body. Each delta is the row of a plan.Change.
type kind byte

const (
	// kindSet has a row as its body.
	kindSet kind = iota
	// kindRemove has no body.
	kindRemove
	// kindPatch has, for each value column, one of the modes below.
	kindPatch
	// kindTruncate goes to the empty key of each shard. The body is the new row of the load state, if there is one.
	// With the turn 0 it only writes that row.
	kindTruncate
	// kindRequest goes to the fetch, for the key that has a value before the delta's turn. Its body is the column, and
	// the key and the turn of the patch that awaits the value.
	kindRequest
	// kindSupply answers a request, with the turn of the patch. Its body is the column and the value.
	kindSupply
)

// The modes of a column in a patch.
const (
	modeGiven   = iota // the value follows, with its length
	modeKept           // the row keeps its value
	modeAwaited        // a supply brings the value
)

type delta struct {
	kind kind
	turn uint64 // one more than the offset of the record
	body []byte
}

func readDelta(row []byte) delta {
	r := enc.NewReader(row)
	return delta{kind: kind(r.Byte()), turn: r.Uvarint(), body: r.Rest()}
}

// sender adds deltas to an exchange.
type sender struct{ row, change []byte }

func (s *sender) encode(d delta) []byte {
	s.row = append(enc.AppendUvarint(append(s.row[:0], byte(d.kind)), d.turn), d.body...)
	s.change = plan.Change{Row: s.row}.Append(s.change[:0])
	return s.change
}

func (s *sender) send(out *plan.Deltas, key []byte, d delta) error {
	return tooLarge(out.Add(key, s.encode(d)))
}

// tooLarge gives the error of a plan.Deltas a code, unless it has one or is nil.
func tooLarge(err error) error {
	if _, coded := err.(*batch.Error); coded || err == nil { //nolint:errorlint // a spill's error is not wrapped
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "table", err, "set memory_limit, so that the batch can spill")
}

// splitRow appends the encoded values of a row to dst. They refer to the row.
func splitRow(dst [][]byte, row []byte) ([][]byte, error) {
	for len(row) > 0 {
		rest, err := value.SkipBinary(row)
		if err != nil && !value.IsUnfit(err) {
			return dst, err
		}
		dst = append(dst, row[:len(row)-len(rest)])
		row = rest
	}
	return dst, nil
}

// cells is a row whose values can change one by one, and can be unknown.
type cells struct {
	values  [][]byte // encoded; empty if the value is unknown
	awaited []uint64 // the turn of the patch that awaits the value, or 0
	split   [][]byte
}

// set copies a row with n values. They are all unknown if the row is nil.
func (c *cells) set(row []byte, n int) (err error) {
	if len(c.values) != n {
		c.values, c.awaited = make([][]byte, n), make([]uint64, n)
	}
	clear(c.awaited)
	c.split, err = splitRow(c.split[:0], row)
	for i := range c.values {
		c.values[i] = c.values[i][:0]
		if i < len(c.split) {
			c.values[i] = append(c.values[i], c.split[i]...)
		}
	}
	return err
}

// apply applies a patch or a supply.
func (c *cells) apply(d delta) error {
	r := enc.NewReader(d.body)
	if d.kind == kindSupply {
		if i := r.Uvarint(); c.awaited[i] == d.turn {
			c.values[i] = append(c.values[i][:0], r.Rest()...)
			c.awaited[i] = 0
		}
		return r.Err()
	}
	for i := range c.values {
		switch r.Byte() {
		case modeGiven:
			c.values[i] = append(c.values[i][:0], r.Bytes()...)
			c.awaited[i] = 0
		case modeAwaited:
			c.values[i], c.awaited[i] = c.values[i][:0], d.turn
		}
	}
	return r.Done()
}

// appendRow appends the row. unknown is the index of a value that it lacks, or -1.
func (c *cells) appendRow(dst []byte) (row []byte, unknown int) {
	for i, v := range c.values {
		if len(v) == 0 {
			return dst, i
		}
		dst = append(dst, v...)
	}
	return dst, -1
}
