package join

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
)

// Result is what an Unbounded emits to a stage that is not a plan.PairTask. A side whose number is 0 is absent.
//
// The numbers tell equal rows of a side apart. The identity of a result is made of its key, its rows and their numbers.
type Result struct {
	Deleted bool
	Final   bool // marks a notice, not a change: any result with this identity can no longer change
	Numbers [2]uint64
	Rows    [2][]byte
}

// AppendIdentity appends, in the key encoding, what distinguishes a result from the others of its key.
func (j *Result) AppendIdentity(dst []byte) []byte {
	return updating.AppendIdentity(dst, j.Numbers, j.Rows)
}

// AppendStamp appends the stamp of a row for an Unbounded with a TTL or Times. With a TTL, at must not be earlier than the join's clock.
func AppendStamp(dst []byte, at int64) []byte { return opstate.AppendTime(dst, at) }

// DropStamps removes the stamps from the rows of an Unbounded that has them. The identity must be taken first.
func (j *Result) DropStamps() {
	for side, row := range j.Rows {
		j.Rows[side] = row[min(len(row), opstate.TimeSize):]
	}
}

// DropEnds is DropStamps for an Unbounded with a Range.
func (j *Result) DropEnds() {
	for side, row := range j.Rows {
		_, j.Rows[side] = splitRanged(row)
	}
}

// ReadResult decodes what an Unbounded emits.
func ReadResult(b []byte) (Result, error) {
	r := enc.NewReader(b)
	return Result{r.Bool(), r.Bool(), [2]uint64{r.Uvarint(), r.Uvarint()}, [2][]byte{r.Bytes(), r.Bytes()}}, r.Done()
}

// takesDeletes reports whether anything downstream needs the results that a batch deletes.
func (o *Unbounded) takesDeletes() bool { return o.numbered || o.c.Pairs.Retract != nil }

func (o *Unbounded) stamped() bool { return o.TTL > 0 || o.seeks() }

func (o *Unbounded) unstamped(fields []byte) []byte {
	if !o.stamped() {
		return fields
	}
	if o.Range != nil {
		_, fields = splitRanged(fields)
		return fields
	}
	return fields[min(len(fields), opstate.TimeSize):]
}

func (o *Unbounded) emitAlone(s int, row copies, deleted bool) error {
	j := Result{Deleted: deleted}
	j.Rows[s] = row.fields
	for i := range uint64(row.n) {
		j.Numbers[s] = row.first + i
		if err := o.emit(&j); err != nil {
			return err
		}
	}
	return nil
}

func (o *Unbounded) emit(j *Result) error {
	c := o.c
	switch {
	case j.Final:
	case !j.Deleted && c.Pairs.Emit != nil:
		return c.Pairs.Emit(o.unstamped(j.Rows[0]), o.unstamped(j.Rows[1]), 0)
	case j.Deleted && c.Pairs.Retract != nil:
		if err := c.Pairs.Retract(o.unstamped(j.Rows[0]), o.unstamped(j.Rows[1])); err != nil {
			return err
		}
	}
	if j.Deleted && !o.numbered {
		return nil
	}
	o.out = enc.AppendBool(enc.AppendBool(o.out[:0], j.Deleted), j.Final)
	o.out = enc.AppendUvarint(enc.AppendUvarint(o.out, j.Numbers[0]), j.Numbers[1])
	o.out = enc.AppendBytes(enc.AppendBytes(o.out, j.Rows[0]), j.Rows[1])
	return c.Emit(o.out)
}
