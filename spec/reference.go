package spec

import (
	_ "embed"
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/catalog"
)

// referenceText is the part of the reference that isn't derived from the grammar. A line {{settings PATH}} stands
// for the table of that part of the grammar, {{properties}} for the record's own properties.
//
//go:embed reference.md
var referenceText string

// Reference returns the reference page for pipeline files, including all registered connectors.
func Reference() []byte {
	g := grammar()
	shown := map[*field]bool{}
	var b strings.Builder
	for line := range strings.Lines(referenceText) {
		directive, ok := strings.CutPrefix(strings.TrimSpace(line), "{{")
		if !ok {
			b.WriteString(line)
			continue
		}
		switch name, path, _ := strings.Cut(strings.TrimSuffix(directive, "}}"), " "); name {
		case "settings":
			shown[g.at(path)] = true
			settingsTable(&b, g.at(path))
		case "properties":
			b.WriteString("| field | type | description |\n|---|---|---|\n")
			for _, m := range catalog.Properties {
				fmt.Fprintf(&b, "| `%s` | %s | %s |\n", m.Name, m.Type.Type, m.Doc)
			}
		default:
			panic("spec: the reference has a directive " + line)
		}
	}
	for _, section := range g.fields {
		for _, f := range section.inner().fields {
			if f.registered && !shown[f] {
				connectorSection(&b, section.name+"."+f.name, f)
			}
		}
	}
	return []byte(b.String())
}

// connectorSection writes the settings of a connector, or of an object among them, that reference.md does not mention.
func connectorSection(b *strings.Builder, path string, f *field) {
	fmt.Fprintf(b, "\n## `%s`\n\n%s\n\n", path, f.doc)
	settingsTable(b, f.inner())
	for _, c := range f.inner().fields {
		if len(c.inner().fields) > 0 {
			connectorSection(b, path+"."+c.name, c)
		}
	}
}

// at descends to a part of the grammar: names separated by dots, items passed through.
func (f *field) at(path string) *field {
	for name := range strings.SplitSeq(path, ".") {
		if name == "" {
			continue
		}
		if f = f.inner().child(name); f == nil {
			panic("spec: the grammar has no " + path)
		}
	}
	return f.inner()
}

// inner passes from lists, maps and enums to the objects in them.
func (f *field) inner() *field {
	for {
		switch {
		case f.enumOr != nil:
			f = f.enumOr
		case f.kind != kindObject && f.item != nil:
			f = f.item
		default:
			return f
		}
	}
}

func settingsTable(b *strings.Builder, f *field) {
	b.WriteString("| setting | value | default | description |\n|---|---|---|---|\n")
	var examples []string
	for _, c := range f.fields {
		def := c.def
		switch {
		case c.required:
			def = "**required**"
		case def == "":
			def = "–"
		}
		fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", c.name, strings.ReplaceAll(c.value(), "|", "\\|"), def, c.doc)
		if c.example != "" {
			examples = append(examples, c.example)
		}
	}
	if len(examples) > 0 {
		b.WriteString("\n```yaml\n" + strings.Join(examples, "\n") + "\n```\n")
	}
}

// value says in a few words what may be written.
func (f *field) value() string {
	switch f.kind {
	case kindList:
		if f.item.kind == kindObject {
			return "list"
		}
		return "list: " + f.item.value()
	case kindMap:
		if f.item.kind == kindObject {
			return "map"
		}
		return "map: " + f.item.value()
	case kindObject:
		return "settings"
	case kindEnum:
		v := "`" + strings.Join(f.enum, "`, `") + "`"
		if f.enumOr != nil {
			v += ", or settings"
		}
		return v
	case kindInt:
		v := fmt.Sprintf("integer ≥ %d", f.min)
		if f.enumOr != nil {
			v += ", or settings"
		}
		return v
	case kindBool:
		return "`true`, `false`"
	case kindDuration:
		return "duration"
	case kindSize:
		return "size"
	case kindShare:
		return "fraction"
	case kindName, kindField:
		return "name"
	case kindRef:
		return "field"
	case kindExpr:
		return "expression"
	case kindAggregate:
		return "aggregate"
	case kindString:
		return "text"
	case kindValue:
		return "any value"
	}
	panic("spec: a field of no kind")
}
