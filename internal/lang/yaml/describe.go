package yaml

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

// text is the canonical description of everything that decides the results.
func (p *Pipeline) text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "pipeline %s\n", p.name)
	for i, s := range p.m.sources {
		fmt.Fprintf(&b, "source %s: %s; %s; on_bad_record %d", s.name, p.connectors[i].describe, s.decode.text(), s.onBad)
		if t := s.time; t != nil {
			fmt.Fprintf(&b, "; time %s lateness %s idle %s future %s", s.timeField.text, t.Lateness, orDefault(t.Idle, plan.DefaultIdle), orDefault(t.Future, plan.DefaultFuture))
		}
		if s.decode.skipTombstones {
			b.WriteString("; tombstones skip")
		}
		if s.load {
			b.WriteString("; load first")
		}
		b.WriteByte('\n')
	}
	for i, s := range p.m.statics {
		fmt.Fprintf(&b, "static %s: %s; %s; key %s\n", s.name, p.tables[i].describe, s.decode.text(), s.key.text)
	}
	for _, f := range p.m.customs() {
		fmt.Fprintf(&b, "function %s, %s\n", f, f.Purity())
	}
	for _, s := range p.m.streams {
		b.WriteString(s.text())
	}
	b.WriteString(p.m.sql.text())
	for i, s := range p.m.sinks {
		fmt.Fprintf(&b, "sink %s: %s\n", s.name, s.text(p.c.targets[i].describe))
	}
	if d := p.m.dead; d != nil {
		fmt.Fprintf(&b, "dead letters: %s, %s\n", p.c.dead.describe, d.limit.Definition())
	}
	return b.String()
}

func orDefault(d, def time.Duration) time.Duration {
	if d == 0 {
		return def
	}
	return d
}

func (d *decodeDecl) text() string {
	text := "decode " + d.kind
	if len(d.nulls) > 0 {
		text += fmt.Sprintf(" nulls %q", d.nulls)
	}
	if d.unquotedNulls {
		text += " nulls unquoted"
	}
	if d.schema != nil {
		text += d.schema.text()
	}
	if d.changes != nil {
		text += d.changes.Describe()
	}
	if d.key != nil {
		text += " key (" + d.key.text() + ")"
	}
	var types []string
	for _, t := range d.types {
		types = append(types, t.name+" "+t.text())
	}
	if len(types) > 0 {
		slices.Sort(types)
		text += " types " + strings.Join(types, ", ")
	}
	return text
}

// lines describe the plan for people.
func (p *Pipeline) lines() []string {
	var lines []string
	for i, s := range p.m.sources {
		lines = append(lines, fmt.Sprintf("source %s: %s", s.name, p.connectors[i].describe))
		lines = append(lines, "  "+s.decode.text()+"; fields in use: "+p.types.fieldsInUse(i))
		if t := s.time; t != nil {
			lines = append(lines, fmt.Sprintf("  event time %s, lateness %s, idle after %s, at most %s ahead", s.timeField.text, t.Lateness,
				orDefault(t.Idle, plan.DefaultIdle), orDefault(t.Future, plan.DefaultFuture)))
		}
		if con := p.connectors[i]; con.mirror != nil {
			lines = append(lines, "  committed offsets are shown in consumer group "+con.kafka.Group)
		}
		if s.decode.skipTombstones {
			lines = append(lines, "  tombstones are skipped")
		}
		if s.load {
			lines = append(lines, "  read to its present end before other sources begin")
		}
		lines = append(lines, "  "+[...]string{plan.Stop: "a bad record stops the pipeline", plan.Skip: "bad records go to _rejected", plan.DeadLetter: "bad records become dead letters"}[s.onBad])
	}
	for i, s := range p.m.statics {
		lines = append(lines, fmt.Sprintf("table %s: %s, by %s", s.name, p.tables[i].describe, s.key.text))
	}
	for _, f := range p.m.customs() {
		lines = append(lines, fmt.Sprintf("function %s, %s", f, f.Purity()))
	}
	lines = append(lines, p.types.lines()...)
	for i, s := range p.m.sinks {
		lines = append(lines, fmt.Sprintf("sink %s: %s; ranges are made durable before output leaves, batches commit one by one", s.name, s.text(p.c.targets[i].describe)))
	}
	if d := p.m.dead; d != nil {
		lines = append(lines, fmt.Sprintf("dead letters: %s; at most %s; ranges are made durable before output leaves, batches commit one by one", p.c.dead.describe, d.limit))
	}
	if p.keeper != nil {
		lines = append(lines, p.keeper.Describe(p.name))
	}
	for _, n := range p.notes {
		lines = append(lines, "note: "+n)
	}
	return lines
}
