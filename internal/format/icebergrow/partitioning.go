package icebergrow

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// Partitioning is one term of the setting partition_by.
type Partitioning struct {
	Column    string
	Transform string // as in Iceberg's metadata: identity, day, bucket[16]
}

// A term is a column, a call with a column, or a call with a number and a column. A name may be in double quotes.
const namePattern = `\s*(?:"([^"]+)"|([^\s"(),]+))\s*`

var termPattern = regexp.MustCompile(`^\s*(?:(\w+)\s*\((?:\s*(\d+)\s*,)?` + namePattern + `\)|` + namePattern + `)\s*(?:,|$)`)

// ParsePartitioning reads a list such as "day(at), bucket(16, id), city", and checks it against the columns.
func (l *Layout) ParsePartitioning(text string) (all []Partitioning, _ error) {
	fields := l.Fields()
	for strings.TrimSpace(text) != "" {
		m := termPattern.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("partition_by: expected a column, or a term such as day(at) or bucket(16, id), at %q", text)
		}
		text = text[len(m[0]):]
		name := strings.Join(m[3:], "") // only one of the groups matches
		f := find(fields, name)
		if f == nil {
			return nil, fmt.Errorf("partition_by: %s is not a column", name)
		}
		transform, err := transformOf(strings.ToLower(m[1]), m[2], f)
		if err != nil {
			return nil, fmt.Errorf("partition_by: %w", err)
		}
		for _, earlier := range all {
			if earlier.Column == name && (earlier.Transform == transform || isByTime(earlier.Transform) && isByTime(transform)) {
				return nil, fmt.Errorf("partition_by: two terms divide %s in the same way; keep the finer one", name)
			}
		}
		all = append(all, Partitioning{Column: name, Transform: transform})
	}
	return all, nil
}

func isByTime(transform string) bool {
	return slices.Contains([]string{"year", "month", "day", "hour"}, transform)
}

func transformOf(function, number string, f *parquetrow.Field) (string, error) {
	is := func(types ...parquetrow.Type) bool { return slices.Contains(types, f.Type) }
	isTime := is(parquetrow.TypeTimestampMicros, parquetrow.TypeLocalTimestamp)
	unit := strings.TrimSuffix(function, "s") // Spark also has the plural
	var transform string
	var applies bool
	switch {
	case function == "":
		transform = "identity"
		applies = isExact(f.Type)
	case isByTime(unit) && number == "":
		transform = unit
		applies = isTime || is(parquetrow.TypeDate) && unit != "hour"
	case function == "bucket" || function == "truncate":
		n, err := strconv.ParseInt(number, 10, 32)
		if err != nil || n == 0 {
			return "", fmt.Errorf("%s needs a positive number before the column, as in %[1]s(16, %s)", function, f.Name)
		}
		transform = fmt.Sprintf("%s[%d]", function, n)
		cannotTruncate := is(parquetrow.TypeDate, parquetrow.TypeTime, parquetrow.TypeUUID)
		applies = isExact(f.Type) && !is(parquetrow.TypeBool) && (function == "bucket" || !isTime && !cannotTruncate)
	default:
		return "", fmt.Errorf("expected year(%s), month(%[1]s), day(%[1]s), hour(%[1]s), bucket(16, %[1]s) or truncate(4, %[1]s)", f.Name)
	}
	if !applies {
		return "", fmt.Errorf("%s does not apply to the column %s, whose type is %s", transform, f.Name, typeName(f, f.Type))
	}
	return transform, nil
}
