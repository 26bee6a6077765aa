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
	name     string
	required bool
	markdown string
}

// writeTable describes settings. A group of them that an earlier table describes in the same words is only named, with
// a link to that table. A single setting is repeated, since a link would save nothing.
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
		table := settingsTable{section: p.section, rows: rows}
		p.tables = append(p.tables, table)
		paragraphs = append(paragraphs, table.markdown())
	}
	p.out.WriteString(strings.Join(paragraphs, "\n"))
}

func (p *referencePage) rowOf(path string, c *setting.Field) settingRow {
	def := cmp.Or(c.Default, "–")
	if c.Required {
		def = "**required**"
	}
	doc := c.Doc
	if c.Example != "" && !strings.Contains(c.Example, "\n") {
		doc += " Example: `" + c.Example + "`"
	}
	return settingRow{
		name:     c.Name,
		required: c.Required,
		markdown: fmt.Sprintf("| `%s` | %s | %s | %s |\n", c.Name, p.valueOf(path, c), def, doc),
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

func (t settingsTable) markdown() string {
	var b strings.Builder
	b.WriteString("| setting | value | default | description |\n|---|---|---|---|\n")
	for _, r := range t.rows {
		b.WriteString(r.markdown)
	}
	return b.String()
}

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
	return fmt.Sprintf("Settings as in [%s](#%s): %s.\n", t.section, anchorOf(t.section), strings.Join(names, ", "))
}
