package plandiff

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/state"
)

// A stored definition lists the columns of a table inside its plan text, without quotes. This file decodes those lists.
// A name may contain any separator, so it goes by the columns that the table is known to have.

// columnsOf returns all columns of a table.
func columnsOf(table *state.Schema) []state.Column { return slices.Concat(table.Key, table.Values) }

// leadingColumn returns the longest name of a known column with which a text begins, or "". One of the terminators or
// the end of the text must follow it.
func leadingColumn(text string, known []state.Column, terminators ...string) (longest string) {
	for _, c := range known {
		rest, ok := strings.CutPrefix(text, c.Name)
		ends := rest == "" || slices.ContainsFunc(terminators, func(t string) bool { return strings.HasPrefix(rest, t) })
		if ok && ends && len(c.Name) > len(longest) {
			longest = c.Name
		}
	}
	return longest
}

// skipColumns returns what follows a list of columns and its terminator.
func skipColumns(text string, known []state.Column, separator, terminator string) string {
	for more := true; more; {
		name := leadingColumn(text, known, separator, terminator)
		text, more = strings.CutPrefix(text[len(name):], separator)
	}
	_, rest, _ := strings.Cut(text, terminator)
	return rest
}

// withoutFields returns the description of a table's step without its list of columns.
func withoutFields(step string, table *state.Schema) string {
	const mark = "; fields "
	skipped := 0
	for _, c := range table.Key { // the key comes first
		skipped += strings.Count(c.Name, mark)
	}
	parts := strings.SplitN(step, mark, skipped+2)
	if len(parts) < skipped+2 {
		return step
	}
	before, list := parts[:skipped+1], parts[skipped+1]
	return strings.Join(before, mark) + ";" + skipColumns(list, columnsOf(table), ", ", ";")
}

// declaredType matches the rest of a column's name, and its type, in the setting decode.
var declaredType = regexp.MustCompile(`(?s)^(.*?) ([^ ,]+(?: layout "(?:[^"\\]|\\.)*")?(?: zone [^ ,]+)?)(?:, |$)`)

// splitDecode returns the parts of the setting decode. The Type of a column is all that the setting says about it. The
// list of dates is left out, because each of them has a setting for its type too.
func splitDecode(decode string, known []state.Column) (format string, columns []state.Column) {
	const typesMark = " types "
	if before, dates, ok := strings.Cut(decode, " dates ["); ok && !strings.Contains(before, typesMark) {
		decode = before + skipColumns(dates, known, " ", "]")
	}
	format, types, _ := strings.Cut(decode, typesMark)
	for types != "" {
		name := leadingColumn(types, known, " ")
		m := declaredType.FindStringSubmatch(types[len(name):])
		if m == nil {
			format += typesMark + types
			break
		}
		columns = append(columns, state.Column{Name: name + m[1], Type: m[2]})
		types = types[len(name)+len(m[0]):]
	}
	return strings.TrimPrefix(format, "decode "), columns
}
