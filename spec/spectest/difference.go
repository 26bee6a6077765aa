package spectest

import (
	"strings"

	"github.com/mattn/go-runewidth"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/state"
)

// difference collects the rows that differ, for a failure message. Expected rows are marked with -, and actual rows
// with +.
type difference struct {
	cols  []state.Column
	lines [][]string // mark, then the cells
	more  int
}

// maxLines limits the number of rows in a message.
const maxLines = 40

func (d *difference) add(line []string) {
	if len(d.lines) == maxLines {
		d.more++
		return
	}
	d.lines = append(d.lines, line)
}

// want adds an expected row. The columns that it omits stay empty.
func (d *difference) want(l *spec.Literal) {
	line := []string{"-"}
	for _, c := range d.cols {
		v := l.Fields[c.Name]
		switch {
		case v == nil:
			line = append(line, "")
		case v.Kind == spec.LiteralText:
			line = append(line, cell(v.Text))
		default:
			line = append(line, cell(v.String()))
		}
	}
	d.add(line)
}

// got adds an actual row.
func (d *difference) got(row []value.Value) {
	line := []string{"+"}
	for _, v := range row {
		switch {
		case v.IsNull():
			line = append(line, "null")
		case v.IsNested():
			line = append(line, cell(string(value.AppendJSON(nil, v))))
		default:
			line = append(line, cell(string(value.AppendText(nil, v))))
		}
	}
	d.add(line)
}

// cell escapes the control characters that would break the table's layout.
func cell(s string) string {
	return strings.NewReplacer("\n", `\n`, "\r", `\r`, "\t", `\t`, "\x1b", `\x1b`).Replace(s)
}

// text returns the title followed by the table, or "" if nothing differs. It omits columns that are empty in every row.
func (d *difference) text(title string) string {
	if len(d.lines) == 0 {
		return ""
	}
	head := []string{" "}
	for _, c := range d.cols {
		head = append(head, c.Name)
	}
	width := make([]int, len(head))
	for _, line := range d.lines {
		for i, c := range line {
			width[i] = max(width[i], runewidth.StringWidth(c))
		}
	}
	var b strings.Builder
	b.WriteString(title)
	for _, line := range append([][]string{head}, d.lines...) {
		text := ""
		for i, c := range line {
			if width[i] == 0 {
				continue
			}
			if i == 0 {
				text = c + " "
				continue
			}
			w := max(width[i], runewidth.StringWidth(head[i]))
			text += runewidth.FillRight(c, w) + "  "
		}
		b.WriteString("\n  " + strings.TrimRight(text, " "))
	}
	if d.more > 0 {
		b.WriteString("\n  … and more rows that differ")
	}
	return b.String()
}
