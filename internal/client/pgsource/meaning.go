package pgsource

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// Any value can be carried as its text, but an operation on that text need not mean what it does for the value. This
// file finds the queries whose rows can differ from the database's for that.

var operationNames = map[receiver.Operation]string{
	receiver.Equality: "equality and grouping", receiver.Order: "order", receiver.NullTest: "IS NULL",
	receiver.Search: "searching", receiver.ToJSON: "conversion to JSON",
}

var (
	// likeText are the types that behave as their text does. A bpchar does only in searches.
	likeText = []string{"text", "varchar", "bpchar", "name", "uuid", "bytea", "macaddr", "macaddr8", "time"}
	// spelledOneWay are further types whose values are equal exactly if their texts are.
	spelledOneWay = []string{
		"bool", "int2", "int4", "int8", "oid", "money", "date", "timestamp", "timestamptz", "timetz", "inet", "cidr",
		"bit", "varbit", "char", "ltree", "int4range", "int8range", "daterange", "tsrange", "tstzrange",
	}
	// ownJSON are the types whose JSON is not a string with their text.
	ownJSON = []string{
		"bool", "int2", "int4", "int8", "float4", "float8", "numeric", "timestamp", "timestamptz", "json", "jsonb", "hstore",
	}
)

// differsFromText reports whether an operation on values of the type can give another result than on their texts.
func (t columnType) differsFromText(op receiver.Operation) bool {
	ignoresPadding := t.Kind == "bpchar"
	switch op {
	case receiver.Equality:
		return ignoresPadding || !t.IsEnum && !slices.Contains(likeText, t.Kind) && !slices.Contains(spelledOneWay, t.Kind)
	case receiver.Order:
		return ignoresPadding || t.Arrays > 0 || !slices.Contains(likeText, t.Kind)
	case receiver.NullTest: // it tests the attributes
		return t.IsComposite && t.Arrays == 0
	case receiver.Search:
		return t.IsText && !slices.Contains(likeText, t.Kind)
	case receiver.ToJSON:
		return t.IsComposite || t.Arrays > 0 || slices.Contains(ownJSON, t.Kind)
	}
	return false
}

var acceptText = phrase.Of("to use the exact text, %s", setOption("compare_as_text", "CompareAsText"))

// otherMeanings describes the columns that are carried as text, and for which that changes what a query means.
func otherMeanings(t receiver.Table, r *relation) (all []warning) {
	if t.ComparesAsText {
		return nil
	}
	for _, name := range t.Columns {
		declared := t.Types[name]
		is, exists := r.Types[name]
		effect := differingUses(t.TextUses, name, declared, is)
		remedy := "declare it with the database's type, or store what these queries need in a column of its own"
		switch {
		case !exists:
			continue
		case !declared.InSQL && is.differsFromText(receiver.Search): // the uses are not known
			effect = "comparing, grouping and searching it"
			remedy = "leave the column out if you do not need it"
		case effect == "":
			continue
		case is.IsText:
			remedy = "declare it as " + is.Name
		}
		all = append(all, warning{
			text: fmt.Sprintf("column %s of %s is %s in the database, and the pipeline has only its text, so results can "+
				"differ from the database's for %s", name, t.Name, is.Name, effect),
			remedy: phrase.Of("%s; %s", remedy, acceptText),
		})
	}
	return all
}

// differingUses describes the uses of a column that differ from the database's, or returns "".
func differingUses(uses []receiver.TextUse, column string, declared receiver.Declared, is columnType) string {
	if declared.Array {
		is.Arrays-- // only its elements are text
	}
	var texts []string
	for _, use := range uses {
		if use.Column == column && is.differsFromText(use.Operation) {
			texts = append(texts, operationNames[use.Operation]+" in "+use.Query)
		}
	}
	return strings.Join(texts, ", ")
}
