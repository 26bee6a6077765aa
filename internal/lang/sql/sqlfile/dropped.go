package sqlfile

import (
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/plan"
)

// KeepViews implements plan.FollowedViews.Keep. It skips a view if anything that the view uses has changed, because its
// rows would have to be computed again.
func (m *Merged) KeepViews(have, found *plan.Import, dropped []string) *plan.Import {
	k := &keeping{have: have, found: found, earlier: parseImport(have), later: parseImport(found)}
	k.live = strings.ToLower(m.own.Text + found.Statements)
	inputs := ViewInputs(have)
	kept := map[subject]bool{}
	for _, name := range dropped {
		needed := maps.Clone(kept)
		if !slices.ContainsFunc(inputs[name], k.hasChanged) && k.add(needed, subject{aRelation, name}) {
			kept = needed
		}
	}
	if len(kept) == 0 {
		return found
	}
	i := found.Clone()
	var text strings.Builder
	for _, s := range k.earlier {
		isIndex := s.node.GetIndexStmt() != nil && kept[subject{aRelation, s.reads[0]}]
		isPath := s.node.GetVariableSetStmt().GetName() == searchPath // it applies to the bodies of functions
		if kept[s.subject] || isIndex || isPath {
			text.WriteString(s.text + "\n;\n")
		}
		name := s.subject.name
		if kept[s.subject] && s.subject.kind == aRelation {
			i.Dropped = append(i.Dropped, name)
			i.Relations[name] = have.Relations[name]
			i.Refused[name] = "it has been dropped, or no longer matches " + ViewsSetting
		}
	}
	i.Statements += text.String()
	return i
}

// keeping finds the statements of an earlier import that a dropped view needs, and that a later import lacks.
type keeping struct {
	have, found    *plan.Import
	earlier, later []*mergedStatement
	live           string // the file and the later statements, in lower case
}

func (k *keeping) hasChanged(relation string) bool {
	digest := k.found.Relations[relation]
	return digest != "" && digest != k.have.Relations[relation]
}

// isNamedByFunction reports whether a function of the later import might find a relation through its search path.
func (k *keeping) isNamedByFunction(relation subject) bool {
	return slices.ContainsFunc(k.later, func(s *mergedStatement) bool {
		return s.node.GetCreateFunctionStmt() != nil && mayName(strings.ToLower(s.text), relation)
	})
}

// add adds a subject and all that it uses to needed, unless the later import has them. It returns false if one of them
// cannot be kept.
func (k *keeping) add(needed map[subject]bool, of subject) bool {
	if needed[of] {
		return true
	}
	was, is := declarationsOf(k.earlier, of), declarationsOf(k.later, of)
	sameText := func(a, b *mergedStatement) bool { return a.text == b.text }
	switch {
	case of.kind == aRelation && len(is) > 0:
		return true
	case len(is) > 0:
		return slices.EqualFunc(was, is, sameText)
	case len(was) == 0:
		return false
	case of.kind == aRelation:
		if k.found.Refused[of.name] != "" || k.have.Held[of.name] != "" || k.isNamedByFunction(of) {
			return false
		}
	case mayName(k.live, of): // a readable view must not get a function or a type that the database may have dropped
		return false
	}
	needed[of] = true
	for _, s := range was {
		if slices.ContainsFunc(k.usedBy(s), func(used subject) bool { return !k.add(needed, used) }) {
			return false
		}
	}
	return true
}

// usedBy returns the relations that a statement reads, and the functions and types that it may use.
func (k *keeping) usedBy(s *mergedStatement) (used []subject) {
	for _, name := range s.reads {
		used = append(used, subject{aRelation, name})
	}
	text := strings.ToLower(s.text)
	for _, other := range k.earlier {
		isUsable := other.subject.kind == aType || other.node.GetCreateFunctionStmt() != nil
		if isUsable && mayName(text, other.subject) {
			used = append(used, other.subject)
		}
	}
	return used
}

func declarationsOf(all []*mergedStatement, of subject) []*mergedStatement {
	return slices.DeleteFunc(slices.Clone(all), func(s *mergedStatement) bool { return s.subject != of })
}

// mayName reports whether a text in lower case contains the name of a subject. That also covers the bodies of functions,
// which are not parsed here. A false match can only cost a fill.
func mayName(text string, of subject) bool {
	name, _ := relname.Parse(of.name)
	return strings.Contains(text, strings.ToLower(name.Name))
}
