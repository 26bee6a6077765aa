package execute

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// unnest makes a row for each element of a list. It counts through a series of integers without building the list.
type unnest struct {
	*frame
	run *run
	// It has either a list, or the start, the end and the step of a series.
	list   *vec.Column
	series []*vec.Column

	element, position *vec.Column   // position may be nil
	from, to          []*vec.Column // the columns that are repeated
	memory            account

	// The rows of the block: the input row of each, and the number of elements before its own.
	parents []int32
	offsets []int64
	places  []int32
}

func (c *compiler) unnest(n *node, need []id, w want) *rows {
	in, carried := c.input(n, need, w), among(n.In[0], need)
	u := &unnest{run: c.run, element: newColumn(n.Into[0].Type), from: in.all(carried), memory: c.account()}
	u.frame, u.to = newFrame(n, carried)
	u.columns[n.Into[0].ID] = u.element
	if bounds := sqlfunc.AsIntSeries(n.Exprs[0]); bounds != nil {
		s, columns := c.projection(in.frame, bounds)
		u.series = columns
		in = s.after(in)
	} else {
		s, columns := c.projection(in.frame, n.Exprs)
		u.list = columns[0]
		in = s.after(in)
	}
	out := &rows{frame: u.frame, run: func(emit consumer) error {
		return in.run(func(sel []int32) error { return u.expand(sel, emit) })
	}}
	if len(n.Into) > 1 {
		u.position = newColumn(n.Into[1].Type)
		u.columns[n.Into[1].ID] = u.position
		if n.In[0].Unique() {
			out.sorted = c.sortedByPosition(n.Into[1].ID, w)
		}
	}
	return out
}

// length returns the number of elements of an input row.
func (u *unnest) length(i int32) (int64, error) {
	isNull := func(c *vec.Column) bool { return c != nil && c.IsNull(int(i)) }
	switch {
	case isNull(u.list), slices.ContainsFunc(u.series, isNull):
		return 0, nil
	case u.list != nil:
		return int64(u.list.List[i].Len), nil
	}
	return sqlfunc.SeriesLength(u.series[0].Int[i], u.series[1].Int[i], u.series[2].Int[i])
}

func (u *unnest) expand(sel []int32, emit consumer) error {
	u.parents, u.offsets = u.parents[:0], u.offsets[:0]
	for _, i := range sel {
		length, err := u.length(i)
		if err != nil {
			return Invalid(fmt.Errorf("generate_series: %w", err), "")
		}
		for offset := range length {
			u.parents = append(u.parents, i)
			u.offsets = append(u.offsets, offset)
			if len(u.parents) < u.run.blockRows {
				continue
			}
			if err := u.flush(emit); err != nil {
				return err
			}
		}
	}
	return u.flush(emit)
}

func (u *unnest) flush(emit consumer) error {
	if len(u.parents) == 0 {
		return nil
	}
	u.n = len(u.parents)
	if err := u.memory.pin(blockSize(u.n, len(u.to), 0), aBlock); err != nil {
		return err
	}
	u.fillElements()
	if u.position != nil {
		u.position.Reset(u.position.Type, u.n)
		for k, offset := range u.offsets {
			u.position.Int[k] = offset + 1
		}
	}
	for k, column := range u.to {
		column.Share(u.from[k], u.parents)
	}
	u.parents, u.offsets = u.parents[:0], u.offsets[:0]
	if err := u.run.progress(u.n); err != nil {
		return err
	}
	return emit(allRows[:u.n])
}

func (u *unnest) fillElements() {
	if u.list == nil {
		starts, steps := u.series[0].Int, u.series[2].Int
		u.element.Reset(u.element.Type, u.n)
		for k, i := range u.parents {
			u.element.Int[k] = starts[i] + u.offsets[k]*steps[i]
		}
		return
	}
	u.places = u.places[:0]
	for k, i := range u.parents {
		u.places = append(u.places, u.list.List[i].Start+int32(u.offsets[k]))
	}
	u.element.Gather(u.list.Elems, u.places)
}
