package pgsource

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// textStyle is a setting that decides how PostgreSQL writes the values of some types as text.
type textStyle struct {
	setting string
	ours    []string // the values that give the pipeline's texts; a file can set the first
	types   string   // the built-in types that it applies to, as an array
}

var textStyles = []textStyle{
	{"datestyle", []string{"ISO"}, "{date,timestamp,timestamptz}"},
	{"intervalstyle", []string{"postgres"}, "{interval}"},
	{"bytea_output", []string{"hex"}, "{bytea}"},
	{"extra_float_digits", []string{"1", "2", "3"}, "{float4,float8}"},
}

func (s textStyle) query() string {
	return "pg_catalog.current_setting(" + sqldb.Literal(s.setting) + ")"
}

// agrees ignores the second part of a datestyle. Under ISO, that affects only ambiguous input, which the pipeline refuses.
func (s textStyle) agrees(value string) bool {
	output, _, _ := strings.Cut(value, ",")
	return slices.Contains(s.ours, output)
}

// addStyles adds each style in which the database would write or read texts differently.
func (found *comparison) addStyles(
	ctx context.Context, c *conn, tables []receiver.Table, cat *catalog, readSettings func() (SessionSettings, error),
) error {
	for i, style := range textStyles {
		if tables[0].Locale.SetsStyle(style.setting) {
			continue
		}
		settings, unread := readSettings()
		if unread == nil && style.agrees(settings.styles[i]) {
			continue
		}
		types, err := style.readUserTypes(ctx, c, cat)
		if err != nil {
			return err
		}
		if unread != nil {
			d := style.unknown(types)
			if queries := listQueries(tables, styleReaders(d)); queries != "" {
				return unreadSetting(style.setting, queries, unread)
			}
			found.differences = append(found.differences, d)
			continue
		}
		for _, d := range style.differences(settings.styles[i], types) {
			found.add(d, false, tables, styleReaders(d))
		}
	}
	return nil
}

// OtherStyles returns the styles of text that differ from the pipeline's, except for the given settings. It covers only
// the built-in types.
func (s SessionSettings) OtherStyles(except []string) (all []receiver.Difference) {
	for i, value := range s.styles {
		if style := textStyles[i]; !style.agrees(value) && !slices.Contains(except, style.setting) {
			all = append(all, style.differences(value, nil)...)
		}
	}
	return all
}

func (s textStyle) assignment() string { return s.setting + " = " + sqldb.Literal(s.ours[0]) }

// unknown is the difference for a value that cannot be read. It lacks the error, which would tell readers our host and user.
func (s textStyle) unknown(userTypes []string) receiver.Difference {
	return receiver.Difference{
		Cause:  "the pipeline has " + s.assignment() + ", and cannot read the database's setting",
		Remedy: "choose the format with to_char or encode, or write SET " + s.assignment() + " to keep these rows",
		Styles: append([]string{s.setting}, userTypes...),
	}
}

// differences describes a value of the database that does not agree.
func (s textStyle) differences(value string, userTypes []string) []receiver.Difference {
	d := s.unknown(userTypes)
	d.Cause = fmt.Sprintf("the pipeline writes values as text with %s, and the database with '%s'", s.assignment(), value)
	if value == "sql_standard" {
		return []receiver.Difference{d, standardIntervalInput}
	}
	return []receiver.Difference{d}
}

var standardIntervalInput = receiver.Difference{
	Cause: "the database has intervalstyle = 'sql_standard', which applies the minus in '-1 day 2 hours' to all fields, " +
		"and the pipeline applies it to the first",
	Remedy: "give each field a sign or use make_interval, or write SET intervalstyle = 'postgres' to keep these rows",
	Styles: []string{"interval input"},
}

func styleReaders(d receiver.Difference) func(receiver.Table) []string {
	return func(t receiver.Table) (readers []string) {
		for _, style := range d.Styles {
			readers = append(readers, t.Locale.StyleReaders(style)...)
		}
		return readers
	}
}

//go:embed styles.sql
var userTypesQuery string

// readUserTypes names the user's types in a catalog whose texts depend on the style, such as a range of intervals.
func (s textStyle) readUserTypes(ctx context.Context, c *conn, cat *catalog) (names []string, _ error) {
	const op = "read the types"
	var used []uint32
	for _, r := range cat.Tables {
		if r == nil {
			continue
		}
		for _, t := range r.Types { // order: the query sorts its result
			used = append(used, slices.Sorted(maps.Keys(t.Nested))...)
		}
	}
	oids := join(used, func(oid uint32) string { return strconv.FormatUint(uint64(oid), 10) })
	row, err := c.values(ctx, op, fmt.Sprintf(userTypesQuery, oids, sqldb.Literal(s.types)), 1)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(row[0]), &names); err != nil {
		return nil, failure(op, err)
	}
	return names, nil
}
