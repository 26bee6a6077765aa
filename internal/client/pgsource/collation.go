package pgsource

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// This file compares the order that the database gives to texts with the pipeline's.

//go:embed collation.sql
var collationsQuery string

// usedCollation is the collation of the database or of a column.
type usedCollation struct {
	Table         int    `json:"table"`  // an index in the tables; -1 for the database's default
	Column        string `json:"column"` // empty for the database's default
	Name          string `json:"name"`   // as SQL
	Label         string `json:"label"`  // for people
	Locale        string `json:"locale"`
	ICU           bool   `json:"icu"`
	Deterministic bool   `json:"deterministic"`
	// Sample has some of the column's values in order, from the server's statistics. It may be empty.
	Sample []string `json:"sample"`

	probe []string // collation.Probe in order
}

// defaultCollation is the name of the database's collation in SQL.
const defaultCollation = `"default"`

// readCollations returns the database's collation, and then those of the declared columns.
func readCollations(ctx context.Context, c *conn, tables []receiver.Table, cat *catalog) (all []usedCollation, _ error) {
	const op = "read the collations"
	wanted := []string{"(0, 0::oid, NULL::name[], false)"} // which matches nothing
	for i, r := range cat.Tables {
		if r != nil {
			t := tables[i]
			sampled := t.Collations != nil && t.Collations.Default != ""
			columns := slices.Clone(t.Columns)
			for _, g := range t.Generated {
				columns = append(columns, g.Name)
			}
			wanted = append(wanted, fmt.Sprintf("(%d, %d::oid, ARRAY[%s]::name[], %t)", i, r.OID, join(columns, sqldb.Literal), sampled))
		}
	}
	row, err := c.values(ctx, op, fmt.Sprintf(collationsQuery, strings.Join(wanted, ", ")), 1)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(row[0]), &all); err != nil {
		return nil, failure(op, err)
	}
	probes := map[string][]string{}
	for i := range all {
		l := &all[i]
		if probes[l.Name] == nil {
			if probes[l.Name], err = sortProbe(ctx, c, l.Name); err != nil {
				return nil, err
			}
		}
		l.probe = probes[l.Name]
		if l.Name == defaultCollation {
			l.Label = all[0].Label
			l.Locale = all[0].Locale
			l.ICU = all[0].ICU
		}
	}
	return all, nil
}

// sortProbe has the server sort collation.Probe.
func sortProbe(ctx context.Context, c *conn, name string) (sorted []string, _ error) {
	const op = "check a collation"
	texts := collation.Probe()
	if c.ParameterStatus("server_encoding") != "UTF8" {
		texts = slices.DeleteFunc(texts, func(s string) bool { return utf8.RuneCountInString(s) < len(s) })
	}
	const query = `SELECT json_agg(s ORDER BY s COLLATE %s, s COLLATE "C") FROM unnest(ARRAY[%s]) s`
	row, err := c.values(ctx, op, fmt.Sprintf(query, name, join(texts, sqldb.Literal)), 1)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(row[0]), &sorted); err != nil {
		return nil, failure(op, err)
	}
	return sorted, nil
}

// nearest returns the most similar collation that a pipeline can have.
func (l usedCollation) nearest() string {
	if l.ICU {
		tag, _, _ := strings.Cut(strings.ReplaceAll(l.Locale, "_", "-"), ".")
		return collation.Nearest(tag+collation.ICUSuffix, l.probe)
	}
	return collation.Nearest(l.Locale, l.probe)
}

// agrees reports whether a collation of the pipeline has the same order, as far as that is known.
func (l usedCollation) agrees(name string) bool {
	c := collation.New(name)
	return c.Misordered(l.probe) == 0 && c.Misordered(l.Sample) == 0
}

// describeCollations sets the collations of a schema and of the columns of some tables, which cat has.
func (s *Schema) describeCollations(ctx context.Context, c *conn, described []*SchemaTable, cat *catalog) error {
	tables := make([]receiver.Table, len(described))
	for i, t := range described {
		for _, column := range t.Columns {
			tables[i].Columns = append(tables[i].Columns, column.Name)
		}
	}
	all, err := readCollations(ctx, c, tables, cat)
	if err != nil {
		return err
	}
	s.Collation = all[0].nearest()
	s.OrderDiffers = !all[0].agrees(s.Collation)
	for _, l := range all {
		if l.Name != defaultCollation {
			column := &described[l.Table].Columns[slices.Index(tables[l.Table].Columns, l.Column)]
			column.Collation = l.nearest()
			column.Nondeterministic = !l.Deterministic
		}
	}
	return nil
}

// warning is a problem with its remedy. It stops nothing, unless it is made a fault.
type warning struct {
	text   string
	remedy phrase.Phrase
	// affectsNoView says that only ad hoc queries can differ.
	affectsNoView bool
}

// compareCollations finds each collation that can make results differ from the database's.
func compareCollations(ctx context.Context, c *conn, tables []receiver.Table, cat *catalog) (found comparison, _ error) {
	if len(tables) == 0 {
		return found, nil
	}
	collations, err := readCollations(ctx, c, tables, cat)
	if err != nil {
		return found, err
	}
	defaultDiffers := false
	for _, l := range collations {
		owner, queries := l.affects(tables)
		if !l.Deterministic {
			found.addEqualTexts(l, owner, tables[l.Table])
		}
		declared := tables[max(l.Table, 0)].Collations
		if declared == nil {
			continue
		}
		own, isText := declared.Columns[l.Column]
		isReported := defaultDiffers && l.Name == defaultCollation && own == ""
		name := cmp.Or(own, declared.Default)
		if l.Table >= 0 && !isText || isReported || l.agrees(name) {
			continue
		}
		defaultDiffers = defaultDiffers || l.Table < 0
		affectsNoView := len(queries) == 0
		if name != collation.C { // which the file has chosen for its readers
			queries = append(slices.Clip(queries), "ad hoc queries")
		}
		w := l.orderWarning(owner, name, queries)
		w.affectsNoView = affectsNoView
		switch {
		case len(queries) == 0:
		case !affectsNoView && l.Table < 0 && name == "":
			w.remedy = phrase.Of("%s, or 'C' to keep these rows", w.remedy)
			found.refuse(w, tables, func(t receiver.Table) []string { return t.OrderedBy })
		case !affectsNoView && l.isUndeclared(tables):
			found.refuseTable(w, tables[l.Table])
		default:
			found.warnings = append(found.warnings, w)
		}
	}
	err = found.addColumnCases(ctx, c, tables, collations[1:])
	return found, err
}

// isUndeclared reports whether l is that of a column which queries read, and whose declaration lacks its COLLATE.
func (l usedCollation) isUndeclared(tables []receiver.Table) bool {
	if l.Name == defaultCollation {
		return false
	}
	t := tables[l.Table]
	return t.Collations.Columns[l.Column] == "" && l.nearest() != t.Collations.Default && slices.Contains(t.ReadColumns, l.Column)
}

// addEqualTexts adds a column whose collation is not deterministic. The pipeline has no such collation.
func (found *comparison) addEqualTexts(l usedCollation, owner string, t receiver.Table) {
	w := warning{
		text: fmt.Sprintf("%s has the collation %s, under which different texts can be equal, and in the pipeline they are not",
			owner, l.Label),
		remedy: phrase.Of("compare and group by a normalized form, such as lower(%s); %s", l.Column, acceptText),
	}
	compares := func(use receiver.TextUse) bool {
		return use.Column == l.Column && (use.Operation == receiver.Equality || use.Operation == receiver.Search)
	}
	switch i := slices.IndexFunc(t.TextUses, compares); {
	case t.ComparesAsText:
	case i >= 0:
		w.text += ", which matters to " + t.TextUses[i].Query
		found.refuseTable(w, t)
	case !t.Types[l.Column].InSQL: // the uses are not known
		w.remedy = phrase.Of("leave the column out if you do not need it; %s", acceptText)
		found.refuseTable(w, t)
	default:
		w.affectsNoView = true
		found.warnings = append(found.warnings, w)
	}
}

// orderWarning says that the pipeline has another order. name is its collation, and is empty without SET lc_collate.
func (l usedCollation) orderWarning(owner, name string, queries []string) (w warning) {
	order := "orders texts by code point"
	if collation.IsLinguistic(name) {
		order = "orders some texts differently under " + name
	}
	w.text = fmt.Sprintf("%s has the collation %s, and the pipeline %s, so the rows of %s can differ from the database's",
		owner, l.Label, order, strings.Join(queries, ", "))
	switch nearest := l.nearest(); {
	case nearest == name, !l.agrees(nearest) && name != "":
		w.remedy = phrase.Plain(`write COLLATE "C" where these queries order texts, which makes both agree`)
	case l.Table < 0:
		w.remedy = phrase.Plain("write SET lc_collate = " + sqldb.Literal(nearest))
	case name == "":
		w.remedy = phrase.Plain(fmt.Sprintf("SET lc_collate to the database's collation, and declare the column with COLLATE %q", nearest))
	default:
		w.remedy = phrase.Plain(fmt.Sprintf("declare the column with COLLATE %q", nearest))
	}
	return w
}

// affects describes what has the collation, and lists the queries that may order texts under it.
func (l usedCollation) affects(tables []receiver.Table) (owner string, queries []string) {
	if l.Table >= 0 {
		return fmt.Sprintf("column %s of %s", l.Column, tables[l.Table].Name), tables[l.Table].OrderedBy
	}
	for _, t := range tables {
		queries = append(queries, t.OrderedBy...)
	}
	slices.Sort(queries)
	return "the database", slices.Compact(queries)
}
