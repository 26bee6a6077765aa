package sql

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// This file collects SET statements and the options of tables in a tree, with what the statements imply, and checks
// that tree against the grammar of the declaration.

// option is a part of that tree. It has either values or children.
type option struct {
	key      string
	written  string // its name in the file, with the parts before it; empty if it is only implied
	global   bool   // it is written in a SET statement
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
func (s *script) put(to *option, o sqlfile.Option) {
	for i := range o.Path {
		if have := to.find(o.Path[:i+1]...); have != nil && (have.values != nil || i == len(o.Path)-1) {
			s.Add(s.pos(o.At), "remove one of them",
				"%s is given twice; the first is in line %d", have.key, s.pos(have.at).Line)
			return
		}
	}
	to.below(o.At, o.Path...).values = o.Values
	for i := range o.Path {
		part := to.find(o.Path[:i+1]...)
		part.written = strings.Join(o.Path[:i+1], ".")
		part.global = to.key == "" // only the root has no key
	}
}

// listsOfNames are the options whose values may be separated by commas, apart from those that list fields.
var listsOfNames = []string{"topics", "columns", "optional_columns"}

// reading returns the function that checks an option, and all that is below it.
func (s *script) reading(r *setting.Reader, o *option) setting.ReadFunc {
	return func(f *setting.Field, what string, keyAt diag.Pos) *setting.Node {
		if o.written != "" && !s.checkShape(f, o) {
			return nil
		}
		if o.values == nil {
			return r.Read(f, what, s.mapping(r, o), keyAt)
		}
		values := o.values
		if f.Kind == setting.List && (f.Item.Kind == setting.FieldRef || slices.Contains(listsOfNames, f.Name)) {
			values = o.splitValues()
		}
		return s.readingValues(r, values)(f, what, keyAt)
	}
}

// checkShape reports a value for a group of settings, and a setting below one that takes a value.
func (s *script) checkShape(f *setting.Field, o *option) bool {
	if f.Kind == setting.List {
		f = f.Item
	}
	switch isGroup := f.Kind == setting.Object || f.Kind == setting.Map; {
	case isGroup && o.values != nil:
		hint := "write " + o.written + ".NAME = ..."
		if len(f.Fields) > 0 {
			var names []string
			for _, c := range f.Fields {
				names = append(names, c.Name)
			}
			hint += ", where NAME is one of " + strings.Join(names, ", ")
		}
		s.Add(s.pos(o.at), hint, "%s is a group of settings, and takes no value", o.written)
		return false
	case !isGroup && f.EnumOr == nil && o.values == nil:
		s.Add(s.pos(o.at), "write "+o.written+" = ...", "%s takes a value, and has no setting %s", o.written, o.children[0].key)
		return false
	}
	return true
}

// mapping describes an option that has children.
func (s *script) mapping(r *setting.Reader, o *option) setting.Raw {
	var members []setting.Member
	for _, c := range o.children {
		members = append(members, setting.Member{Key: c.key, At: s.pos(c.at), Read: s.reading(r, c)})
	}
	v := setting.Raw{
		At: s.pos(o.at), Shape: setting.ShapeMapping, Reread: s.reading(r, o), Count: len(members),
		Members: slices.Values(members),
	}
	if o.written != "" {
		v.Prefix = o.written + "."
		v.Global = o.global
	}
	if len(members) > 0 {
		v.At = members[0].At
	}
	return v
}

// readingValues returns the function that checks one value as a scalar, or several as a list.
func (s *script) readingValues(r *setting.Reader, values []sqlfile.Literal) setting.ReadFunc {
	return func(f *setting.Field, what string, keyAt diag.Pos) *setting.Node {
		last := values[len(values)-1]
		v := setting.Raw{At: s.pos(last.At), Reread: s.readingValues(r, values)}
		if len(values) == 1 {
			v.Text, v.TextAt = last.Text, diag.Pos{Line: v.At.Line, Column: v.At.Column + 1} // after the quote
			v.Exact = strings.HasPrefix(s.RestOfLine(v.TextAt), v.Text)
			return r.Read(f, what, v, keyAt)
		}
		var items []setting.Member
		for i, item := range values {
			items = append(items, setting.Member{At: s.pos(item.At), Read: s.readingValues(r, values[i:i+1])})
		}
		v.Shape = setting.ShapeList
		v.Count = len(items)
		v.Members = slices.Values(items)
		return r.Read(f, what, v, keyAt)
	}
}

// splitValues returns the values of an option that lists names. Each written value may have several, separated by
// commas.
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

// splitNames splits a list at its commas, except for those in the default of a variable.
func splitNames(list string) (names []string) {
	start, inVariable := 0, false
	for i, r := range list {
		switch {
		case strings.HasPrefix(list[i:], "${"):
			inVariable = true
		case r == '}':
			inVariable = false
		case r == ',' && !inVariable:
			names = append(names, strings.TrimSpace(list[start:i]))
			start = i + 1
		}
	}
	return append(names, strings.TrimSpace(list[start:]))
}
