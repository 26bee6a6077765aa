package plan

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
)

// The runtime and the connectors write their messages once for all languages: they name states and streams, and spell
// settings as YAML does. This file adapts those messages to a pipeline in SQL, where they leave the runtime.

// mention finds where a message may name an exchange or a state: after its kind, or by a digest. A digest after a flag
// is part of a command, which must keep it.
var mention = regexp.MustCompile(`(--[a-z]+ )?\b(?:(state|stream|stage|exchange) |[a-z]+\.[0-9a-f]{16})`)

// quotedValue finds a value in double quotes, or a literal of SQL. Its groups are what precedes it, and the value with its
// quotes.
var quotedValue = regexp.MustCompile(`(^|[\s(=\[{])("(?:[^"\\\s]|\\.)(?:[^"\\\n]|\\.)*"|'(?:[^'\n]|'')+'\B)`)

// Reword returns a message with the user's tables and views in place of exchanges and states, and with settings in SQL.
// It leaves quoted values as they are, because they are the user's data.
func (o *Outline) Reword(text string) string {
	if o == nil {
		return text
	}
	var values []string // pairs of a placeholder and its value
	text = quotedValue.ReplaceAllStringFunc(text, func(found string) string {
		m := quotedValue.FindStringSubmatch(found)
		placeholder, last := "\x00"+strconv.Itoa(len(values))+"\x00", len(m[2])-1
		values = append(values, placeholder, m[2][1:last])
		return m[1] + m[2][:1] + placeholder + m[2][last:]
	})
	return strings.NewReplacer(values...).Replace(o.SpellSettings(o.withLabels(text)))
}

// withLabels replaces the names of exchanges and states.
func (o *Outline) withLabels(text string) string {
	var b strings.Builder
	for {
		m := mention.FindStringSubmatchIndex(text)
		if m == nil {
			return b.String() + text
		}
		start := m[0]
		if hasKind := m[4] >= 0; hasKind {
			start = m[1]
		}
		if name := o.nameAt(text[start:]); name != "" && m[2] < 0 {
			b.WriteString(text[:m[0]] + o.Label(name))
			text = text[start+len(name):]
		} else {
			b.WriteString(text[:m[1]])
			text = text[m[1]:]
		}
	}
}

// restOfName matches what continues a name, including the suffixes of helpers.
var restOfName = regexp.MustCompile(`^\w*(\.\w+)*`)

// nameAt returns the longest name of a relation, an exchange or a state with which a text begins, or "".
func (o *Outline) nameAt(text string) (longest string) {
	try := func(known string) {
		rest, ok := strings.CutPrefix(text, known)
		if !ok {
			return
		}
		name := known + restOfName.FindString(rest)
		if len(name) > len(longest) && (o.Relation(name) != nil || o.InternalOf(name) != nil) {
			longest = name
		}
	}
	for _, r := range o.Relations {
		try(r.Name)
	}
	for _, x := range o.Internals {
		try(x.Name)
	}
	return longest
}

// IsStage reports whether a location is a shard of a later stage, and not a partition of a source.
func (o *Outline) IsStage(p batch.Partition) bool {
	if r := o.Relation(p.Source); r != nil && r.Kind == KindTable {
		return false
	}
	return p.Topic == "" && o.InternalOf(p.Source) != nil
}

// Explain rewords an error in place. If it is located in a later stage, whose shards and offsets mean nothing to users,
// it then names the line of the failing query, and where the row comes from.
func (o *Outline) Explain(e *batch.Error) {
	if o == nil || e.Err == nil {
		return
	}
	cause := o.Reword(e.Err.Error())
	if e.File == "" && o.IsStage(e.Partition) {
		stage := e.Partition.Source
		e.File, e.Line = o.File, int64(o.lineOf(e.Op, stage))
		e.Partition, e.Offset = batch.Partition{}, batch.NoOffset
		if from := o.Label(stage); strings.HasPrefix(cause, "key ") && from != e.Op {
			cause = from + ", " + cause
		}
	}
	if cause != e.Err.Error() {
		e.Err = reworded{e.Err, cause}
	}
	e.Op, e.Remedy = o.Reword(e.Op), o.Reword(e.Remedy)
}

// lineOf returns the line of the relation that labels a step, or else of the first one that a stage serves.
func (o *Outline) lineOf(step, stage string) int {
	for _, r := range o.Relations {
		if r.Label() == step {
			return r.Line
		}
	}
	return o.Relation(o.InternalOf(stage).Serves[0]).Line
}

// reworded is an error with another text.
type reworded struct {
	cause error
	text  string
}

func (r reworded) Error() string { return r.text }
func (r reworded) Unwrap() error { return r.cause }
