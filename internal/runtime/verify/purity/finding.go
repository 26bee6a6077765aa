package purity

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/usercode"
)

// Finding is a call of a function that has broken the rules.
type Finding struct {
	// Record is the source record that has led to the call, or nil if that is unknown.
	Record *probe.Record
	// Varied says how the runs that were compared differ. It may be empty.
	Varied string
	// Cause is the likely cause.
	Cause string

	function     *probe.Function
	fault, input string
	changed      change
	// others are further functions that may be at fault instead.
	others []*Finding
}

// maxOthers limits Finding.others.
const maxOthers = 2

func newFinding(f *probe.Function, fault string, record *probe.Record, input string, changed change) *Finding {
	return &Finding{Record: record, function: f, fault: fault, input: input, changed: changed}
}

// String returns a description of at most nine lines.
func (f *Finding) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "step %s%s: its %s %s", *f.function.Step, f.function.Site, f.function.Role, f.fault)
	line := func(label, text string) {
		if text != "" {
			fmt.Fprintf(&b, "\n  %-13s %s", label+":", text)
		}
	}
	line("function", f.functionName())
	if r := f.Record; r != nil {
		line("record", fmt.Sprintf("%s, offset %d", r.Partition, r.Offset))
	}
	line("input", Excerpt(f.input, f.input))
	line("difference", f.difference())
	line("varied", f.Varied)
	line("likely cause", f.Cause)
	for _, o := range f.others {
		line("also check", fmt.Sprintf("%s in step %s: %s", o.functionName(), *o.function.Step, o.difference()))
	}
	return b.String()
}

func (f *Finding) functionName() string {
	var names []string
	for _, declared := range f.function.Declared {
		names = append(names, usercode.Describe(declared))
	}
	return strings.Join(names, ", or ")
}

func (f *Finding) difference() string {
	first := cmp.Or(f.changed.first, "nothing")
	second := cmp.Or(f.changed.second, "nothing")
	return fmt.Sprintf("%s is %s, then %s", Excerpt(f.changed.path, ""), Excerpt(first, second), Excerpt(second, first))
}

// firstOf returns the first candidate, which also names the next ones. It returns nil if there is none.
func firstOf(candidates []*Finding) *Finding {
	if len(candidates) == 0 {
		return nil
	}
	first := *candidates[0]
	first.others = candidates[1:min(len(candidates), 1+maxOthers)]
	return &first
}

// Excerpt returns text or, if it is long, the part around its first difference from other.
func Excerpt(text, other string) string {
	const shown = 120
	if len(text) <= shown {
		return text
	}
	from := 0
	if text != other {
		for from < min(len(text), len(other)) && text[from] == other[from] {
			from++
		}
		from = max(from-shown/3, 0)
	}
	to := min(from+shown, len(text))
	for from > 0 && !utf8.RuneStart(text[from]) {
		from--
	}
	for to < len(text) && !utf8.RuneStart(text[to]) {
		to++
	}
	excerpt := text[from:to]
	if from > 0 {
		excerpt = "…" + excerpt
	}
	if to < len(text) {
		excerpt += "…"
	}
	return excerpt
}
