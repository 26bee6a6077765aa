package engine

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/gostruct"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/state"
)

// viewDecoder converts the rows of a view to Go values, and bounds the memory of one result.
type viewDecoder[T any] struct {
	view  string
	limit int64 // in bytes; 0 if the run has no memory limit
	size  int64 // of the current result

	structs *gostruct.Decoder[T]
	used    []bool // by column
}

func newViewDecoder[T any](h *Handle, view string) *viewDecoder[T] {
	return &viewDecoder[T]{view: view, limit: query.ResultMemory(h.memoryLimit)}
}

// match assigns columns to the fields of T.
func (d *viewDecoder[T]) match(columns []state.Column) (err error) {
	if d.structs, err = gostruct.NewDecoder[T](columns); err != nil {
		return viewError(d.view, err, "")
	}
	d.used = d.structs.Used()
	return nil
}

func (d *viewDecoder[T]) decodeStored(s state.Schema, key, stored []byte) (row T, _ error) {
	values, err := query.DecodeUsed(nil, s, key, stored, d.used)
	if err != nil {
		return row, err
	}
	return d.decode(values)
}

func (d *viewDecoder[T]) decode(values []value.Value) (row T, err error) {
	if err := d.reserve(d.structs.Size(values)); err != nil {
		return row, err
	}
	if row, err = d.structs.Decode(values); err != nil {
		return row, viewError(d.view, err, "")
	}
	return row, nil
}

// reserve adds to the size of the result, and fails if that exceeds the limit.
func (d *viewDecoder[T]) reserve(bytes int) error {
	d.size += int64(bytes)
	if !d.overLimit() {
		return nil
	}
	return viewError(d.view, fmt.Errorf("its rows take more than the %d MiB that one result may have", d.limit>>20),
		"read fewer columns or a smaller view, or raise memory_limit (Options.MemoryLimit), of which a result gets an eighth")
}

func (d *viewDecoder[T]) overLimit() bool { return d.limit > 0 && d.size > d.limit }
