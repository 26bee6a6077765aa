package agg

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/value"
)

// byOf adapts by to results of type V and ranking values of type W.
type byOf[V any, W Ordered] struct {
	y   aggcell.By
	row *value.Row[V]
}

func (o *byOf[V, W]) add(v V, w W) {
	x, err := valueOf(mem.TypeFor[W]().Scalar(&w))
	switch {
	case err != nil:
		o.y.Fail(err)
		return
	case !o.y.Takes(x):
		return
	case o.row == nil:
		if o.row, err = codecOf[V](); err != nil {
			o.y.Fail(err)
			return
		}
	}
	cell, err := o.row.Encode(o.y.Cell[:0], v)
	if err != nil {
		o.y.Fail(err)
		return
	}
	o.y.Best, o.y.Cell = aggcell.PlainFloat(x).Clone(), cell
}

func (o *byOf[V, W]) value() (v V, ok bool) {
	if o.y.Best.IsNull() || null(o.y.Cell) {
		return v, false
	}
	v, err := o.row.Decode(o.y.Cell)
	return v, err == nil
}

func (o *byOf[V, W]) text() string {
	if o.y.Best.IsNull() {
		return "null"
	}
	v, _, err := value.ViewBinary(o.y.Cell)
	if err != nil {
		panic("agg: an encoded value can't be read: " + err.Error())
	}
	return v.String()
}

func (o *byOf[V, W]) load(cells []byte, max bool) (rest []byte, err error) {
	o.y.Max = max
	b, err := aggcell.Open(cells, o.y.Tag())
	if err != nil {
		return nil, err
	}
	best, cell, rest, err := aggcell.ReadBy(b)
	if err != nil || best.IsNull() {
		return rest, err
	}
	if o.row, err = codecOf[V](); err != nil {
		return nil, err
	}
	o.y.Best, o.y.Cell = best.Clone(), bytes.Clone(cell)
	if !null(cell) {
		_, err = o.row.Decode(o.y.Cell)
	}
	return rest, err
}

func describeBy[V any, W Ordered](fn string) (string, string, error) {
	if _, _, err := describeCell[W](fn); err != nil {
		return "", "", err
	}
	return describeCell[V](fn)
}

// MinBy keeps the value with the smallest W. The first value wins ties.
type MinBy[V any, W Ordered] struct{ o byOf[V, W] }

// Add adds v. The second argument is the value that ranks it.
func (m *MinBy[V, W]) Add(v V, by W) { m.o.add(v, by) }

// Value returns the value; ok = false if there was none, or it is null.
func (m MinBy[V, W]) Value() (v V, ok bool) { return m.o.value() }

// String returns the value, "null" if there was none.
func (m MinBy[V, W]) String() string { return m.o.text() }

func (m *MinBy[V, W]) describe() (fn, typ string, err error) { return describeBy[V, W]("min_by") }
func (m *MinBy[V, W]) append(dst []byte) []byte              { return m.o.y.Append(dst) }
func (m *MinBy[V, W]) status() *aggcell.Status               { return &m.o.y.Bad }
func (m *MinBy[V, W]) failure() error                        { return m.o.y.Failure() }
func (m *MinBy[V, W]) detach()                               { m.o.y.Cell = bytes.Clone(m.o.y.Cell) }
func (m *MinBy[V, W]) load(cells []byte) ([]byte, error)     { return m.o.load(cells, false) }

// MaxBy keeps the value with the largest W. The first value wins ties.
type MaxBy[V any, W Ordered] struct{ o byOf[V, W] }

// Add adds v. The second argument is the value that ranks it.
func (m *MaxBy[V, W]) Add(v V, by W) {
	m.o.y.Max = true
	m.o.add(v, by)
}

// Value returns the value; ok = false if there was none, or it is null.
func (m MaxBy[V, W]) Value() (v V, ok bool) { return m.o.value() }

// String returns the value, "null" if there was none.
func (m MaxBy[V, W]) String() string { return m.o.text() }

func (m *MaxBy[V, W]) describe() (fn, typ string, err error) { return describeBy[V, W]("max_by") }
func (m *MaxBy[V, W]) append(dst []byte) []byte {
	m.o.y.Max = true
	return m.o.y.Append(dst)
}

func (m *MaxBy[V, W]) status() *aggcell.Status           { return &m.o.y.Bad }
func (m *MaxBy[V, W]) failure() error                    { return m.o.y.Failure() }
func (m *MaxBy[V, W]) detach()                           { m.o.y.Cell = bytes.Clone(m.o.y.Cell) }
func (m *MaxBy[V, W]) load(cells []byte) ([]byte, error) { return m.o.load(cells, true) }
