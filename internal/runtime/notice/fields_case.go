package notice

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/plan"
)

// SQL reads an unquoted sepalLength as sepallength, which is not the name of the field. A record that has the field
// in another case shows that at once, so the warning does not wait for further records.

// otherCase returns the path of a document's field that differs from the given path only in case.
func otherCase(doc []byte, path string) (string, bool) {
	all := members(doc)
	first, rest, nested := strings.Cut(path, ".")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if strings.EqualFold(name, path) {
			return name, true
		}
		if !nested || !strings.EqualFold(name, first) {
			continue
		}
		if inner, ok := otherCase(all[name], rest); ok {
			return name + "." + inner, true
		}
	}
	return "", false
}

// findOtherCases warns of the unseen fields that a document has in another case, and stops looking for them.
func (w *watch) findOtherCases(doc []byte) {
	if !w.inSQL || len(w.unseen) == 0 {
		return
	}
	lower := bytes.ToLower(doc)
	w.unseen = slices.DeleteFunc(w.unseen, func(path string) bool {
		if !mayHave(lower, strings.ToLower(path)) {
			return false
		}
		actual, ok := otherCase(doc, path)
		return ok && w.warnOfCase(path, actual)
	})
}

// warnOfCase warns if the data has a column of a table in SQL under a name that differs only in case.
func (w *watch) warnOfCase(path, actual string) (warned bool) {
	if !w.inSQL || !strings.EqualFold(path, actual) {
		return false
	}
	w.warn(plan.Warning{
		Subject: w.subject + ", field " + path,
		Text:    "the data spells it " + actual + ", so it is null",
		Remedy:  w.suggest(actual),
	})
	return true
}

// suggest returns a remedy that proposes a field name, quoted if the pipeline's language requires that.
func (w *watch) suggest(name string) string {
	name = safetext.EscapeLine(name)
	if w.inSQL && name != strings.ToLower(name) {
		return relname.SuggestQuoted(relname.Quote(name))
	}
	return "did you mean " + name + "?"
}
