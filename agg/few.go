package agg

import (
	"bytes"
	"fmt"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
)

// fewOf adapts few to values of type V.
type fewOf[V any] struct {
	f   aggcell.Few
	row *value.Row[V]
}

func (f *fewOf[V]) add(v V) {
	if f.f.Full() {
		return
	}
	if f.row == nil {
		row, err := codecOf[V]()
		if err != nil {
			f.f.Fail(err)
			return
		}
		f.row = row
	}
	old := len(f.f.Cells)
	b, err := f.row.Encode(f.f.Cells, v)
	switch {
	case err != nil:
		f.f.Fail(err)
	case !null(b[old:]):
		f.f.Grown(b)
	}
}

func (f *fewOf[V]) values() []V {
	f.f.Compact()
	vs := make([]V, len(f.f.Starts))
	for i, at := range f.f.Starts {
		end := len(f.f.Cells)
		if i+1 < len(f.f.Starts) {
			end = f.f.Starts[i+1]
		}
		var err error
		if vs[i], err = f.row.Decode(f.f.Cells[at:end]); err != nil {
			panic("agg: an encoded value can't be read: " + err.Error())
		}
	}
	return vs
}

func (f *fewOf[V]) text() string {
	f.f.Compact()
	return f.f.Result().String()
}

func (f *fewOf[V]) configure(p string) (err error) {
	f.f.Limit, err = aggcell.ParseLimit(p)
	return err
}

func (f *fewOf[V]) load(cells []byte, last bool) (rest []byte, err error) {
	f.f.Last = last
	b, err := aggcell.Open(cells, f.f.Tag())
	if err != nil {
		return nil, err
	}
	if f.row, err = codecOf[V](); err != nil {
		return nil, err
	}
	if rest, err = f.f.Read(b); err != nil {
		return nil, err
	}
	f.f.Cells = bytes.Clone(f.f.Cells)
	for i, at := range f.f.Starts {
		end := len(f.f.Cells)
		if i+1 < len(f.f.Starts) {
			end = f.f.Starts[i+1]
		}
		if _, err := f.row.Decode(f.f.Cells[at:end]); err != nil {
			return nil, err
		}
	}
	return rest, nil
}

func describeList[V any](fn string, limit int) (string, string, error) {
	_, _, err := describeCell[V](fn)
	return withParam(fn, limit), "list", err
}

// withParam returns a function's name with its parameter, such as "top(10)", for state.Column.Agg.
func withParam(fn string, limit int) string {
	if limit == 0 {
		return fn
	}
	return fmt.Sprintf("%s(%d)", fn, limit)
}

// FirstN keeps the first n non-null values, ordered by batch, source partition and offset. Set n with a field tag:
// `trident:",n=10"`.
type FirstN[V any] struct{ f fewOf[V] }

// Add keeps v if there are fewer than n values.
func (f *FirstN[V]) Add(v V) { f.f.add(v) }

// Values returns the values, oldest first.
func (f FirstN[V]) Values() []V { return f.f.values() }

// String returns the values as a JSON list.
func (f FirstN[V]) String() string { return f.f.text() }

func (f *FirstN[V]) describe() (fn, typ string, err error) {
	return describeList[V]("first_n", f.f.f.Limit)
}
func (f *FirstN[V]) append(dst []byte) []byte          { return f.f.f.Append(dst) }
func (f *FirstN[V]) status() *aggcell.Status           { return &f.f.f.Bad }
func (f *FirstN[V]) failure() error                    { return f.f.f.Failure() }
func (f *FirstN[V]) detach()                           { f.f.f.Detach() }
func (f *FirstN[V]) load(cells []byte) ([]byte, error) { return f.f.load(cells, false) }
func (f *FirstN[V]) configure(p string) error          { return f.f.configure(p) }
func (f *FirstN[V]) parameter() string                 { return "n" }

// LastN keeps the last n non-null values, ordered by batch, source partition and offset. Set n with a field tag:
// `trident:",n=10"`.
type LastN[V any] struct{ f fewOf[V] }

// Add adds v, unless it is null.
func (l *LastN[V]) Add(v V) {
	l.f.f.Last = true
	l.f.add(v)
}

// Values returns the values, oldest first.
func (l LastN[V]) Values() []V {
	l.f.f.Detach()
	return l.f.values()
}

// String returns the values as a JSON list.
func (l LastN[V]) String() string {
	l.f.f.Detach()
	return l.f.text()
}

func (l *LastN[V]) describe() (fn, typ string, err error) {
	return describeList[V]("last_n", l.f.f.Limit)
}

func (l *LastN[V]) append(dst []byte) []byte {
	l.f.f.Last = true
	return l.f.f.Append(dst)
}

func (l *LastN[V]) status() *aggcell.Status           { return &l.f.f.Bad }
func (l *LastN[V]) failure() error                    { return l.f.f.Failure() }
func (l *LastN[V]) detach()                           { l.f.f.Detach() }
func (l *LastN[V]) load(cells []byte) ([]byte, error) { return l.f.load(cells, true) }
func (l *LastN[V]) configure(p string) error          { return l.f.configure(p) }
func (l *LastN[V]) parameter() string                 { return "n" }
