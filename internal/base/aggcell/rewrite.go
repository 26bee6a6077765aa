package aggcell

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Split returns each cell of a row.
func Split(cells []byte) (all [][]byte, _ error) {
	rest := cells
	err := eachCell(cells, func(_ Tag, payload []byte) error {
		size := 1 + len(payload)
		all = append(all, rest[:size:size])
		rest = rest[size:]
		return nil
	})
	return all, err
}

var errOtherCells = errors.New("the row has other aggregates than the stored definition")

// RewriteCustom returns the value or the delta of a custom aggregate with its Go values edited.
func RewriteCustom(cells []byte, e Edit) (out []byte, err error) {
	r := enc.NewReader(cells)
	t := Tag(r.Byte())
	out = append(out, byte(t))
	rows := 1
	rewrite := e.Result
	if t == TagList {
		rows = r.Count(1)
		rewrite = e.Input
		out = enc.AppendUvarint(out, uint64(rows))
	} else if t != TagCustom {
		return nil, errOtherCells
	}
	for range rows {
		row, err := rewrite(r.Bytes())
		if err != nil {
			return nil, err
		}
		out = appendSized(out, row)
	}
	return out, r.Done()
}

// Edit says how cells are rewritten. Each function returns the new encoding of a value.
type Edit struct {
	Result, Input func([]byte) ([]byte, error)

	// The remaining fields are for built-in aggregates. Values and Origins have an element for each of the new cells.
	Values  []func([]byte) ([]byte, error)
	Origins []int // the cell's previous position, or -1 for a new one
	Dropped []int // the previous positions of the cells to delete, none of which is a list
	// OnlyLists says that the cells are only those of collect, as CutLists returns them.
	OnlyLists bool
}

// EmptyCells has the cell of each built-in aggregate before its first value.
type EmptyCells [][]byte

// Rewrite returns a value or a delta of these aggregates with its cells edited.
func (empty EmptyCells) Rewrite(cells []byte, e Edit) (out []byte, _ error) {
	stored, err := Split(cells)
	if err != nil {
		return nil, err
	}
	var wanted, origins []int
	for i, cell := range empty {
		if e.OnlyLists && Tag(cell[0]) != TagCollect {
			continue
		}
		wanted = append(wanted, i)
		if e.Origins[i] >= 0 {
			origins = append(origins, e.Origins[i])
		}
	}
	if !e.OnlyLists {
		origins = append(origins, e.Dropped...)
	}
	slices.Sort(origins)
	origins = slices.Compact(origins)
	if len(origins) != len(stored) {
		return nil, errOtherCells
	}
	for _, i := range wanted {
		at := slices.Index(origins, e.Origins[i])
		switch {
		case at < 0:
			out = append(out, empty[i]...)
		case Tag(stored[at][0]) == TagSumInt && Tag(empty[i][0]) == TagSumDecimal:
			out, err = appendWidenedSum(out, stored[at])
		default:
			out, err = appendRewritten(out, stored[at], e.Values[i])
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// appendWidenedSum appends a sum of integers as a sum of decimals.
func appendWidenedSum(dst, cell []byte) ([]byte, error) {
	ints, _, err := ReadIntSum(cell[1:])
	if err != nil {
		return nil, err
	}
	decimals := DecimalSum{N: ints.N}
	decimals.Sum, err = decimal.FromBig(ints.Sum.Big(), 0)
	return decimals.Append(append(dst, byte(TagSumDecimal))), err
}

// appendRewritten appends a valid cell, with each of its Go values rewritten. A null stands for no value, and stays.
func appendRewritten(dst, cell []byte, rewrite func([]byte) ([]byte, error)) ([]byte, error) {
	values := valuesOf(cell)
	dst = append(dst, cell[:len(cell)-len(values)]...)
	for len(values) > 0 {
		v, rest, err := value.ViewBinary(values)
		encoded := values[:len(values)-len(rest)]
		if err == nil && !v.IsNull() {
			encoded, err = rewrite(encoded)
		}
		if err != nil {
			return nil, err
		}
		dst = append(dst, encoded...)
		values = rest
	}
	return dst, nil
}

// valuesOf returns the end of a valid cell, which has its Go values.
func valuesOf(cell []byte) []byte {
	r := enc.NewReader(cell)
	switch Tag(r.Byte()) {
	case TagFirst, TagLast, TagMin, TagMax:
	case TagCollect:
		r.Uvarint()
	case TagFirstN, TagLastN:
		r.Uvarint()
		r.Uvarint()
	case TagMinBy, TagMaxBy:
		rest, _ := value.SkipBinary(r.Rest())
		return rest
	default:
		return nil
	}
	return r.Rest()
}
