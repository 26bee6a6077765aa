package starter

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// constraints returns the table's primary key, and its other unique keys whose columns are declared.
func (d *declaredTable) constraints() (all []string) {
	if len(d.Key) > 0 {
		all = append(all, "PRIMARY KEY "+columnList(d.Key))
	}
	isLeftOut := func(name string) bool {
		return !slices.ContainsFunc(d.columns, func(c declaredColumn) bool { return c.Name == name })
	}
	for _, key := range d.Unique {
		isPrimary := slices.Equal(slices.Sorted(slices.Values(key)), slices.Sorted(slices.Values(d.Key)))
		if !isPrimary && !slices.ContainsFunc(key, isLeftOut) {
			all = append(all, "UNIQUE "+columnList(key))
		}
	}
	return all
}

func columnList(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = parse.Identifier(name)
	}
	return "(" + strings.Join(quoted, ", ") + ")"
}

// seldomJoined are the types of the columns that get no estimate, besides arrays.
var seldomJoined = []sqltype.Type{
	sqltype.Time, sqltype.Timestamp, sqltype.Timestamptz, sqltype.Interval,
	sqltype.JSON, sqltype.JSONB, sqltype.Bytea, sqltype.Float4, sqltype.Float8,
}

// estimates returns the options with the database's statistics, to append to the table's others.
func (d *declaredTable) estimates() string {
	if d.Rows < 1 {
		return ""
	}
	const width = 116
	lines := []string{"", fmt.Sprintf("%s = %d", sqlfile.EstimatedRows, rounded(d.Rows))}
	for _, c := range d.columns {
		isUnique := slices.ContainsFunc(d.Unique, func(key []string) bool { return slices.Equal(key, []string{c.Name}) })
		if c.Distinct < 1 || isUnique || c.typ.Array || slices.ContainsFunc(seldomJoined, c.typ.Is) {
			continue
		}
		option := fmt.Sprintf("%s.%s = %d", sqlfile.EstimatedDistinct, parse.Identifier(c.Name), rounded(c.Distinct))
		if last := &lines[len(lines)-1]; len(*last+", "+option) <= width {
			*last += ", " + option
		} else {
			lines = append(lines, option)
		}
	}
	return strings.Join(lines, ",\n  ")
}

// rounded keeps two significant digits of a count.
func rounded(n int64) int64 {
	unit := int64(1)
	for n/unit >= 100 {
		unit *= 10
	}
	return (n + unit/2) / unit * unit
}
