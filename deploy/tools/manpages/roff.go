package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

func pageName(command []string) string { return strings.Join(command, "-") }

func (m manual) render(command []string, summary string, h help) []byte {
	var p page
	name := pageName(command)
	p.request(".TH %s 1 %s \"tridentd %s\"", strings.ToUpper(name), m.date, m.version)
	p.request(".SH NAME\n%s \\- %s", escape(name), escape(summary))
	p.verbatim("SYNOPSIS", h.usage)
	p.request(".SH DESCRIPTION")
	p.paragraphs(h.description)
	p.verbatim("ALIASES", h.aliases)
	var commands []item
	for _, c := range h.commands {
		commands = append(commands, item{pageName(slices.Concat(command, []string{c.term})) + "(1)", c.text})
	}
	p.list("COMMANDS", commands)
	p.list("OPTIONS", h.flags)
	p.verbatim("EXAMPLES", h.examples)
	if len(command) > 1 {
		p.request(".SH SEE ALSO\n.BR %s (1)", escape(pageName(command[:len(command)-1])))
	}
	return p.Bytes()
}

// page is a text in the man(7) language.
type page struct{ bytes.Buffer }

func (p *page) request(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

// text writes one line. The zero-width character keeps a leading dot from starting a request.
func (p *page) text(line string) { p.request(`\&%s`, escape(line)) }

// paragraphs fills the lines, except for indented ones.
func (p *page) paragraphs(lines []string) {
	for _, line := range lines {
		switch {
		case line == "":
			p.request(".PP")
		case unicode.IsSpace(rune(line[0])):
			p.request(".nf")
			p.text(line)
			p.request(".fi")
		default:
			p.text(line)
		}
	}
}

func (p *page) verbatim(title string, lines []string) {
	if len(lines) == 0 {
		return
	}
	p.request(".SH %s\n.nf", title)
	for _, line := range lines {
		p.text(line)
	}
	p.request(".fi")
}

func (p *page) list(title string, items []item) {
	if len(items) > 0 {
		p.request(".SH %s", title)
	}
	for _, it := range items {
		p.request(".TP\n\\fB%s\\fR", escape(it.term))
		p.text(it.text)
	}
}

// escapes keep roff from interpreting these characters or replacing them with typographic ones, which would break a
// command that is copied from the page.
var escapes = map[rune]string{'\\': `\e`, '-': `\-`, '\'': `\(aq`, '`': `\(ga`, '~': `\(ti`, '^': `\(ha`}

func escape(s string) string {
	var b strings.Builder
	for _, r := range s {
		switch e, special := escapes[r]; {
		case special:
			b.WriteString(e)
		case r > unicode.MaxASCII:
			fmt.Fprintf(&b, `\[u%04X]`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
