package yaml

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// This file collects SET statements and the options of tables in a tree, with what the statements imply, and checks that
// tree against the grammar of the declaration.

// option is a part of that tree. It has either values or children.
type option struct {
	key      string
	at       int
	values   []sqlfile.Literal
	children []*option
}

// find returns the option at a path, or nil.
func (o *option) find(path ...string) *option {
	if len(path) == 0 {
		return o
	}
	if i := slices.IndexFunc(o.children, func(c *option) bool { return c.key == path[0] }); i >= 0 {
		return o.children[i].find(path[1:]...)
	}
	return nil
}

// below returns the option at a path, and creates it at the given offset if necessary.
func (o *option) below(at int, path ...string) *option {
	for _, key := range path {
		if o.find(key) == nil {
			o.children = append(o.children, &option{key: key, at: at})
		}
		o = o.find(key)
	}
	return o
}

// imply gives an option values, unless the file sets it.
func (o *option) imply(values ...string) {
	if o.values != nil || o.children != nil {
		return
	}
	for _, v := range values { // they are names, in which ${ means nothing
		o.values = append(o.values, sqlfile.Literal{Text: strings.ReplaceAll(v, "${", "$${"), At: o.at})
	}
}

// put adds an option below another.
func (s *sqlScript) put(to *option, o sqlfile.Option) {
	for i := range o.Path {
		if have := to.find(o.Path[:i+1]...); have != nil && (have.values != nil || i == len(o.Path)-1) {
			s.add(s.pos(o.At), "remove one of them", "%s is given twice; the first is in line %d", have.key, s.pos(have.at).line)
			return
		}
	}
	to.below(o.At, o.Path...).values = o.Values
}

// reading returns the function that checks an option, and all that is below it.
func (s *sqlScript) reading(r *settingReader, o *option) readFunc {
	return func(f *field, what string, keyAt pos) *node {
		if o.values == nil {
			return r.read(f, what, s.mapping(r, o), keyAt)
		}
		values := o.values
		if f.kind == kindList && (f.item.kind == kindRef || f.name == "topics") {
			values = o.splitValues()
		}
		return s.readingValues(r, values)(f, what, keyAt)
	}
}

// mapping describes an option that has children.
func (s *sqlScript) mapping(r *settingReader, o *option) rawValue {
	var members []rawMember
	for _, c := range o.children {
		members = append(members, rawMember{key: c.key, at: s.pos(c.at), read: s.reading(r, c)})
	}
	v := rawValue{at: s.pos(o.at), shape: shapeMapping, reread: s.reading(r, o), count: len(members), members: slices.Values(members)}
	if len(members) > 0 {
		v.at = members[0].at
	}
	return v
}

// readingValues returns the function that checks one value as a scalar, or several as a list.
func (s *sqlScript) readingValues(r *settingReader, values []sqlfile.Literal) readFunc {
	return func(f *field, what string, keyAt pos) *node {
		last := values[len(values)-1]
		v := rawValue{at: s.pos(last.At), reread: s.readingValues(r, values)}
		if len(values) == 1 {
			v.text, v.textAt = last.Text, pos{v.at.line, v.at.column + 1} // after the quote
			v.exact = strings.HasPrefix(s.restOfLine(v.textAt), v.text)
			return r.read(f, what, v, keyAt)
		}
		var items []rawMember
		for i, item := range values {
			items = append(items, rawMember{at: s.pos(item.At), read: s.readingValues(r, values[i:i+1])})
		}
		v.shape, v.count, v.members = shapeList, len(items), slices.Values(items)
		return r.read(f, what, v, keyAt)
	}
}

// splitValues returns the values of an option that lists names. Each written value may have several, separated by commas.
func (o *option) splitValues() (all []sqlfile.Literal) {
	for _, v := range o.values {
		if v.At == o.at { // it is implied
			all = append(all, v)
			continue
		}
		for _, name := range splitNames(v.Text) {
			all = append(all, sqlfile.Literal{Text: name, At: v.At})
		}
	}
	return all
}

// splitNames splits a list at its commas, unless it has a variable, whose default may have one.
func splitNames(list string) []string {
	if strings.Contains(list, "${") {
		return []string{list}
	}
	names := strings.Split(list, ",")
	for i, name := range names {
		names[i] = strings.TrimSpace(name)
	}
	return names
}
