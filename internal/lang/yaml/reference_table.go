package yaml

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/setting"
)

// settingsTable is a group of settings that a section of the reference describes.
type settingsTable struct {
	section string
	rows    []settingRow
}

type settingRow struct {
	name         string
	required     bool
	value        string
	defaultValue string
	description  string
}

// shortDescription is the length in bytes up to which a description is repeated, because a link would save little.
const shortDescription = 60

// writeTable describes settings. A group of them that an earlier table describes in the same words is only named, with
// a link to that table. A single setting keeps its row.
func (p *referencePage) writeTable(path string, settings []*setting.Field) {
	var rows []settingRow
	for _, c := range settings {
		rows = append(rows, p.rowOf(path, c))
	}
	var paragraphs []string
	for {
		shared := p.largestSharedGroup(rows)
		if len(shared.rows) < 2 {
			break
		}
		paragraphs = append(paragraphs, shared.crossReference())
		rows = slices.DeleteFunc(rows, shared.has)
	}
	if len(rows) > 0 {
		paragraphs = append(paragraphs, p.markdownOf(rows))
		p.tables = append(p.tables, settingsTable{section: p.section, rows: rows})
	}
	p.out.WriteString(strings.Join(paragraphs, "\n"))
}

func (p *referencePage) rowOf(path string, c *setting.Field) settingRow {
	def := cmp.Or(c.Default, "–")
	if c.Required {
		def = "**required**"
	}
	doc := c.Doc
	shownInText := strings.Contains(referenceText, c.Example)
	if c.Example != "" && !strings.Contains(c.Example, "\n") && !shownInText {
		doc += " Example: `" + c.Example + "`"
	}
	return settingRow{
		name:         c.Name,
		required:     c.Required,
		value:        p.valueOf(path, c),
		defaultValue: def,
		description:  doc,
	}
}

// largestSharedGroup finds the earlier table that has the most of rows, and returns those rows with its section.
func (p *referencePage) largestSharedGroup(rows []settingRow) settingsTable {
	var largest settingsTable
	for _, table := range p.tables {
		shared := slices.DeleteFunc(slices.Clone(rows), func(r settingRow) bool { return !table.has(r) })
		if len(shared) > len(largest.rows) {
			largest = settingsTable{section: table.section, rows: shared}
		}
	}
	return largest
}

func (t settingsTable) has(r settingRow) bool { return slices.Contains(t.rows, r) }

func (p *referencePage) markdownOf(rows []settingRow) string {
	var b strings.Builder
	b.WriteString("| setting | value | default | description |\n|---|---|---|---|\n")
	for _, r := range rows {
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", r.name, r.value, r.defaultValue, p.descriptionOf(r))
	}
	return b.String()
}

// descriptionOf returns the description of a setting, or a link to an earlier table that has the same long one.
func (p *referencePage) descriptionOf(r settingRow) string {
	if len(r.description) <= shortDescription {
		return r.description
	}
	same := func(earlier settingRow) bool { return earlier.name == r.name && earlier.description == r.description }
	for _, table := range p.tables {
		if slices.ContainsFunc(table.rows, same) {
			return "See " + table.link() + "."
		}
	}
	return r.description
}

func (t settingsTable) link() string { return fmt.Sprintf("[%s](#%s)", t.section, anchorOf(t.section)) }

// crossReference returns a line that names the settings and links to the section that describes them.
func (t settingsTable) crossReference() string {
	var names []string
	for _, r := range t.rows {
		name := "`" + r.name + "`"
		if r.required {
			name += " (required)"
		}
		names = append(names, name)
	}
	return fmt.Sprintf("Settings as in %s: %s.\n", t.link(), strings.Join(names, ", "))
}
