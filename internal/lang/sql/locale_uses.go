package sql

import (
	"crypto/sha256"
	"maps"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// localeUses names the views and sinks whose rows depend on each setting, sorted.
//
// An expression has the settings that it depends on as constants. So the file is bound again under another value, and
// the trees are compared. That happens on the first call, with trees that nothing else uses.
type localeUses struct {
	zone, caseRules func() []string
}

func newLocaleUses(source sqlfile.Source, own sqlfunc.Locale) localeUses {
	digests := sync.OnceValue(func() map[string]string { return queryDigests(source.Read(nil)) })
	changedUnder := func(other sqlfunc.Locale) func() []string {
		return sync.OnceValue(func() []string {
			was, is := digests(), queryDigests(source.Read(&other))
			return slices.DeleteFunc(slices.Sorted(maps.Keys(was)), func(name string) bool { return was[name] == is[name] })
		})
	}
	// The offset is so large and odd that a time which is a constant gets another value too.
	otherZone := own.InZone("Pacific/Chatham")
	if otherZone == own {
		otherZone = own.InZone("UTC")
	}
	otherCase := own
	otherCase.Unicode = !own.Unicode
	return localeUses{zone: changedUnder(otherZone), caseRules: changedUnder(otherCase)}
}

// ZoneReaders names the views and sinks of a file in UTC whose rows depend on the time zone.
func ZoneReaders(text string, own sqlfunc.Locale) []string {
	return newLocaleUses(sqlfile.Source{Text: text}, own).zone()
}

// queryDigests identifies what each valid query of a file computes, by name.
func queryDigests(f *sqlfile.File) map[string]string {
	all := map[string]string{}
	for name, d := range f.Definitions { // order: a map is made
		all[name] = digestOfTree(d.Bound.Root)
	}
	for _, v := range f.Views {
		if v.Sorted != nil {
			all[v.Name] += digestOfTree(v.Sorted.Bound.Root)
		}
	}
	return all
}

// digestOfTree is lower.Fingerprint together with the text of each recursion. A fingerprint does not cover those,
// because they are never stored. Unlike a fingerprint, the text includes columns that nothing reads.
func digestOfTree(root *algebra.Node) string {
	type key struct{}
	text := []byte(lower.Fingerprint(root))
	root.Contains(func(n *algebra.Node) bool {
		if n.Op == algebra.Recursive {
			text = append(text, n.String()...)
		}
		return false
	})
	for _, n := range root.References() {
		text = append(text, algebra.Derive(n.Layer, key{}, func() string { return digestOfTree(n.Layer.Root) })...)
	}
	sum := sha256.Sum256(text)
	return string(sum[:])
}

// describeLocale sets the receiver.Locale of some tables.
func (s *script) describeLocale(sources []*plan.Received) {
	for _, source := range sources {
		source.Table.Locale = &receiver.Locale{
			SetsZone:    s.content.LocaleLines["timezone"] > 0,
			SetsCtype:   s.content.LocaleLines["lc_ctype"] > 0,
			UnicodeCase: s.content.Locale.Unicode,
			LibcCase:    s.content.Locale.LibcCase,
			ZoneReaders: func() []string { return s.readersAmong(s.localeUses.zone(), source.Table.Source) },
			CaseReaders: func() []string { return s.readersAmong(s.localeUses.caseRules(), source.Table.Source) },
			Approximate: s.readersAssuming(sqlexpr.Assumption{Kind: sqlexpr.ExactICU}, source.Table.Source),
			CaseUsers:   s.readersAssuming(sqlexpr.Assumption{Kind: sqlexpr.SameCaseRules}, source.Table.Source),
			SetsStyle:   func(setting string) bool { return s.content.LocaleLines[setting] > 0 },
			StyleReaders: func(style string) []string {
				return s.readersAssuming(sqlexpr.Assumption{Kind: sqlexpr.DefaultStyle, Of: style}, source.Table.Source)
			},
		}
	}
}

// readersAssuming returns the labels of the queries that make an assumption and read a table.
func (s *script) readersAssuming(a sqlexpr.Assumption, table string) []string {
	var queries []string
	for name, d := range s.content.Definitions { // order: sorted below
		if slices.Contains(d.Bound.Assumptions, a) {
			queries = append(queries, name)
		}
	}
	slices.Sort(queries)
	return s.readersAmong(queries, table)
}

// readersAmong returns the labels of those queries that read a table, also through views.
func (s *script) readersAmong(queries []string, table string) (labels []string) {
	names := func(query string) bool { return slices.Contains(s.content.Definitions[query].Reads, table) }
	for _, query := range queries {
		if names(query) || slices.ContainsFunc(s.content.Definitions[query].Bound.Views, names) {
			labels = append(labels, s.labelOf(query))
		}
	}
	return labels
}
