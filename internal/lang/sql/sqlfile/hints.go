package sqlfile

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// The options of a table that say how many rows it is expected to have, and how many values in a column. The second is
// followed by a dot and the column's name.
const (
	EstimatedRows     = "estimated_rows"
	EstimatedDistinct = "estimated_distinct"
)

// noteUnique adds a unique constraint or index to the hints of a table.
func (t *Table) noteUnique(columns []string) {
	if len(columns) > 0 {
		t.Hints.Unique = append(t.Hints.Unique, slices.Clone(columns))
	}
}

// renameInUnique applies the renaming of a column to the hints of a table.
func (t *Table) renameInUnique(old, name string) {
	for _, key := range t.Hints.Unique {
		if i := slices.Index(key, old); i >= 0 {
			key[i] = name
		}
	}
}

// takeEstimates moves the estimates among the options of a table to its hints.
func (r *reader) takeEstimates(t *Table) {
	t.Hints.Distinct = map[string]int64{}
	var others []Option
	for _, o := range t.Options {
		switch column := strings.Join(o.Path[1:], "."); {
		case o.Name() == EstimatedRows:
			t.Hints.Rows = r.estimate(o)
		case o.Path[0] != EstimatedDistinct:
			others = append(others, o)
		case column == "":
			r.errorf(o.At, "as in estimated_distinct.tenant = 50", "%s needs the name of a column", o.Name())
		case !slices.ContainsFunc(t.Columns, isColumn(column)): // dropping a column must not break the file
			line, _ := r.Position(o.At)
			r.warnf("%s in line %d has no effect, because %s has no such column; remove it", o.Name(), line, t.Name)
		default:
			t.Hints.Distinct[column] = r.estimate(o)
		}
	}
	t.Options = others
	if t.Hints.Rows == 0 && len(t.Hints.Distinct) > 0 {
		r.warnf("%s has no effect on table %s; add the option %s", EstimatedDistinct, t.Name, EstimatedRows)
	}
}

// estimate returns the last value of an option, so that ALTER TABLE can replace it.
func (r *reader) estimate(o Option) int64 {
	v := o.Values[len(o.Values)-1]
	n, err := strconv.ParseFloat(v.Text, 64)
	if err != nil || n < 1 || n >= math.MaxInt64 || n != math.Trunc(n) {
		r.errorf(v.At, "as in "+o.Name()+" = 5000", "%s must be a whole number from 1", o.Name())
		return 1
	}
	return int64(n)
}
