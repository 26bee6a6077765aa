package yaml

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// referenceText is the prose of the reference. These lines in it stand for tables:
//
//	{{settings PATH}}  the settings of that part of the grammar
//	{{steps}}          the operators that a step can have
//	{{options STEP}}   the keys that may stand next to that operator, or without STEP next to several
//	{{properties}}     a record's own properties
//
// An object that no line names gets a section of its own, after the one that mentions it first. A new setting or
// connector therefore needs no change to the text.
//
//go:embed reference.md
var referenceText string

const stepsPath = "streams.steps"

// Reference returns the reference page for pipeline files, including all registered connectors.
func Reference() []byte {
	p := &referencePage{grammar: grammar(), anchors: map[string]string{}}
	p.findSections()
	for line := range strings.Lines(referenceText) {
		if isHeading(line) {
			p.writePending()
			p.section = strings.Trim(line, "# \n")
		}
		p.writeLine(line)
	}
	p.writePending()
	return []byte(p.out.String())
}

// referencePage is the reference while it is written.
type referencePage struct {
	grammar *setting.Field
	out     strings.Builder
	// anchors has the section of each object, by its signature, so that equal objects such as tls share one.
	anchors  map[string]string
	headings []string         // the anchors of the text's own sections
	pending  []pendingSection // linked to, but not written yet
	section  string           // the title of the section that is being written
	tables   []settingsTable  // the tables that have been written
}

type pendingSection struct {
	path  string
	field *setting.Field
}

// isHeading reports whether a line is a section heading. It is false for the title, whose single # also begins a
// comment in an example.
func isHeading(line string) bool { return strings.HasPrefix(line, "##") }

func directiveOf(line string) (name, argument string) {
	if directive, ok := strings.CutPrefix(strings.TrimSpace(line), "{{"); ok {
		name, argument, _ = strings.Cut(strings.TrimSuffix(directive, "}}"), " ")
	}
	return name, argument
}

// anchorOf returns the fragment under which Markdown renderers link to a heading.
func anchorOf(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case unicode.IsLetter(r), unicode.IsDigit(r), r == '-', r == '_':
			return unicode.ToLower(r)
		}
		return -1
	}, strings.Trim(heading, "# \n"))
}

// findSections notes which objects the text itself has a section for.
func (p *referencePage) findSections() {
	for line := range strings.Lines(referenceText) {
		if isHeading(line) {
			p.headings = append(p.headings, anchorOf(line))
		} else if name, path := directiveOf(line); name == "settings" {
			p.anchors[signatureOf(fieldAt(p.grammar, path))] = p.headings[len(p.headings)-1]
		}
	}
	p.anchors[signatureOf(fieldAt(p.grammar, stepsPath))] = "steps"
}

// signatureOf returns a text that is equal for objects that have the same settings and descriptions.
func signatureOf(f *setting.Field) string {
	var b strings.Builder
	for _, c := range f.Fields {
		fmt.Fprintln(&b, c.Name, c.Kind, c.Enum, c.Default, c.Required, c.Doc, "{", signatureOf(inner(c)), "}")
	}
	return b.String()
}

func (p *referencePage) writeLine(line string) {
	switch name, argument := directiveOf(line); name {
	case "":
		p.out.WriteString(line)
	case "settings":
		p.writeTable(argument, fieldAt(p.grammar, argument).Fields)
	case "steps":
		p.writeSteps()
	case "options":
		others := func(c *setting.Field) bool { return c.Operator || c.Of != argument }
		p.writeTable(stepsPath, slices.DeleteFunc(slices.Clone(fieldAt(p.grammar, stepsPath).Fields), others))
	case "properties":
		p.out.WriteString("| field | type | description |\n|---|---|---|\n")
		for _, m := range catalog.Properties {
			fmt.Fprintf(&p.out, "| `%s` | %s | %s |\n", m.Name, m.Type.Type, m.Doc)
		}
	default:
		panic("yaml: the reference has a directive " + line)
	}
}

func (p *referencePage) writeSteps() {
	p.out.WriteString("| step | value | description |\n|---|---|---|\n")
	for _, c := range fieldAt(p.grammar, stepsPath).Fields {
		if !c.Operator {
			continue
		}
		name := "`" + c.Name + "`"
		if slices.Contains(p.headings, c.Name) {
			name = "[" + name + "](#" + c.Name + ")"
		}
		fmt.Fprintf(&p.out, "| %s | %s | %s |\n", name, p.valueOf(stepsPath, c), c.Doc)
	}
}

// valueOf describes the value of a setting below path, with a link to the section of its own settings.
func (p *referencePage) valueOf(path string, c *setting.Field) string {
	signature := signatureOf(inner(c))
	if signature == "" {
		return valueText(c, "`{}`")
	}
	if p.anchors[signature] == "" {
		path = strings.TrimPrefix(path+"."+c.Name, ".")
		p.anchors[signature] = anchorOf(path)
		p.pending = append(p.pending, pendingSection{path, c})
	}
	return valueText(c, "[settings](#"+p.anchors[signature]+")")
}

// writePending writes the sections that tables have linked to, including those that they link to themselves.
func (p *referencePage) writePending() {
	for len(p.pending) > 0 {
		s := p.pending[0]
		p.pending = p.pending[1:]
		if !strings.HasSuffix(p.out.String(), "\n\n") {
			p.out.WriteString("\n")
		}
		p.section = "`" + s.path + "`"
		fmt.Fprintf(&p.out, "#### %s\n\n", p.section)
		p.writeTable(s.path, inner(s.field).Fields)
		p.out.WriteString("\n")
	}
}

// fieldAt returns the part of the grammar at a path of names separated by dots. The path does not name the items of
// lists and maps.
func fieldAt(f *setting.Field, path string) *setting.Field {
	for name := range strings.SplitSeq(path, ".") {
		if name == "" {
			continue
		}
		f = inner(f).Child(name)
		if f == nil {
			panic("yaml: the grammar has no " + path)
		}
	}
	return inner(f)
}

// inner passes from lists, maps and enums to the objects in them.
func inner(f *setting.Field) *setting.Field {
	for {
		switch {
		case f.EnumOr != nil:
			f = f.EnumOr
		case f.Kind != setting.Object && f.Item != nil:
			f = f.Item
		default:
			return f
		}
	}
}

// valueText says in a few words what may be written. settings stands for an object.
func valueText(f *setting.Field, settings string) string {
	switch f.Kind {
	case setting.List:
		return "list of " + valueText(f.Item, settings)
	case setting.Map:
		return "map of " + valueText(f.Item, settings)
	case setting.Object:
		return settings
	case setting.Enum:
		v := "`" + strings.Join(f.Enum, "`, `") + "`"
		if f.EnumOr != nil {
			v += ", or " + settings
		}
		return v
	case setting.Int:
		v := fmt.Sprintf("integer ≥ %d", f.Min)
		if f.EnumOr != nil {
			v += ", or " + settings
		}
		return v
	case setting.Bool:
		return "`true`, `false`"
	case setting.Duration:
		return "duration"
	case setting.Size:
		return "size"
	case setting.Share:
		return "fraction"
	case setting.Name, setting.FieldName:
		return "name"
	case setting.FieldRef:
		return "field"
	case setting.Expr:
		return "expression"
	case setting.Aggregate:
		return "aggregate"
	case setting.String:
		return "text"
	case setting.Data:
		return "any value"
	}
	panic("yaml: a field of no kind")
}
