package pgsource

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// textStyle is a setting that decides how PostgreSQL writes the values of some types as text.
type textStyle struct {
	setting string
	ours    []string // the values that give the pipeline's texts; a file can set the first
}

var textStyles = []textStyle{
	{"datestyle", []string{"ISO"}},
	{"intervalstyle", []string{"postgres"}},
	{"bytea_output", []string{"hex"}},
	{"extra_float_digits", []string{"1", "2", "3"}},
}

func (s textStyle) query() string {
	return "pg_catalog.current_setting(" + sqldb.Literal(s.setting) + ")"
}

// agrees ignores the second part of a datestyle. Under ISO, that affects only ambiguous input, which the pipeline refuses.
func (s textStyle) agrees(value string) bool {
	output, _, _ := strings.Cut(value, ",")
	return slices.Contains(s.ours, output)
}

// styleWarnings warns of each style in which the database would write other texts for a query.
func styleWarnings(tables []receiver.Table, readSettings func() (SessionSettings, error)) (all []warning) {
	for i, style := range textStyles {
		queries := listQueries(tables, func(l *receiver.Locale) []string { return l.StyleReaders(style.setting) })
		if queries == "" {
			continue
		}
		ours := style.setting + " = " + sqldb.Literal(style.ours[0])
		w := warning{remedy: phrase.Plain("choose the format with to_char or encode, or write SET " + ours + " to keep these rows")}
		switch settings, err := readSettings(); {
		case err != nil: // as in zoneWarnings
			w.text = fmt.Sprintf("the pipeline computes %s with %s, and cannot read the database's setting: %v", queries, ours, err)
		case style.agrees(settings.styles[i]):
			continue
		default:
			w.text = fmt.Sprintf("the pipeline writes values as text with %s, and the database with '%s', so the rows of %s "+
				"can differ from the database's", ours, settings.styles[i], queries)
		}
		all = append(all, w)
	}
	return all
}
