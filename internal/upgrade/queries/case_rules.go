package queries

import (
	"slices"
	"unicode"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file concerns the stores of the releases in which lc_ctype was C by default.

// asciiCase is the name of their step.
const asciiCase = "ascii-case"

// hadOnlyASCIICase finds the queries that depend on the case rules, in a store that has had those of C.
func hadOnlyASCIICase(q *storedQuery) bool {
	return !q.of.Definition.UnicodeCase && q.of.today.Definition.UnicodeCase && lacks(sqlfunc.FollowsUnicode)(q)
}

// recasedBy returns plan.QueryFault.Recases for some queries. The old mappings have left all characters beyond ASCII as
// they were. So if the new ones leave those of a stored result alone, they give that result for the same texts.
func recasedBy(queries []*storedQuery) func(rune) bool {
	uses := func(mapping sqlfunc.CaseMapping) bool {
		isCall := func(x *scalar.Expr) bool { return sqlfunc.CaseMappingOf(x) == mapping }
		return slices.ContainsFunc(queries, func(q *storedQuery) bool { return q.is().count(isCall) > 0 })
	}
	lowers := uses(sqlfunc.LowerCase) || uses(sqlfunc.FoldedCase)
	raises := uses(sqlfunc.UpperCase)
	findsWords := uses(sqlfunc.InitialCaps)
	return func(r rune) bool {
		return r > unicode.MaxASCII && (findsWords || lowers && unicode.ToLower(r) != r || raises && unicode.ToUpper(r) != r)
	}
}

// acceptOldCaseSetting adds SET lc_ctype = 'C' to the script of a stored definition, if that is all that the user's
// pipeline p has gained. The statement keeps the store's case rules, so it must not count as an edit.
func acceptOldCaseSetting(was *plan.Definition, p *plan.Plan) {
	if was.UnicodeCase || p.Definition.UnicodeCase || was.Script == nil || p.Versions.Compile == nil {
		return
	}
	added := slices.IndexFunc(p.Script(), func(part plan.ScriptPart) bool { return !slices.Contains(was.Script, part) })
	if added < 0 || !slices.Equal(was.Script, slices.Delete(slices.Clone(p.Script()), added, added+1)) {
		return
	}
	// The added statement is the setting if the case rules are those of Unicode without it.
	if stored, err := p.Versions.Compile(was.Script); err == nil && stored.Definition.UnicodeCase {
		was.Script = p.Script()
	}
}
