package yaml

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// text is the canonical description of everything that decides the results.
func (p *Pipeline) text(computed description) string {
	var b strings.Builder
	fmt.Fprintf(&b, "pipeline %s\n", p.m.name)
	for _, s := range p.m.sources {
		fmt.Fprintf(&b, "source %s: %s; %s; on_bad_record %d", s.name, s.input.describe, s.decode.text(), s.onBad)
		if t := s.time; t != nil {
			fmt.Fprintf(&b, "; time %s lateness %s idle %s future %s", s.timeField.text, t.Lateness, cmp.Or(t.Idle, plan.DefaultIdle), cmp.Or(t.Future, plan.DefaultFuture))
		}
		if s.decode.skipTombstones {
			b.WriteString("; tombstones skip")
		}
		if s.load {
			b.WriteString("; load first")
		}
		b.WriteByte('\n')
	}
	for _, s := range p.m.statics {
		fmt.Fprintf(&b, "static %s: %s; %s; key %s\n", s.name, s.input.describe, s.decode.text(), s.key.text)
	}
	for _, f := range p.customs() {
		fmt.Fprintf(&b, "function %s, %s\n", f, f.Purity())
	}
	b.WriteString(computed.text)
	for _, s := range p.m.sinks {
		fmt.Fprintf(&b, "sink %s: %s\n", s.name, s.text())
	}
	if d := p.m.dead; d != nil {
		fmt.Fprintf(&b, "dead letters: %s, %s\n", p.m.dead.sink.describe, d.limit.Definition())
	}
	return b.String()
}

// lines describe the plan for people.
func (p *Pipeline) lines(computed description) []string {
	var lines []string
	for i, s := range p.m.sources {
		lines = append(lines, fmt.Sprintf("source %s: %s", s.name, s.input.describe))
		lines = append(lines, "  "+s.decode.text()+"; fields in use: "+p.binder.fieldsInUse(i))
		if t := s.time; t != nil {
			lines = append(lines, fmt.Sprintf("  event time %s, lateness %s, idle after %s, at most %s ahead", s.timeField.text, t.Lateness,
				cmp.Or(t.Idle, plan.DefaultIdle), cmp.Or(t.Future, plan.DefaultFuture)))
		}
		if con := s.input; con.mirror != nil {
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
	for _, s := range p.m.statics {
		lines = append(lines, fmt.Sprintf("table %s: %s, by %s", s.name, s.input.describe, s.key.text))
	}
	for _, f := range p.customs() {
		lines = append(lines, fmt.Sprintf("function %s, %s", f, f.Purity()))
	}
	lines = append(lines, computed.lines...)
	for _, s := range p.m.sinks {
		lines = append(lines, fmt.Sprintf("sink %s: %s; ranges are made durable before output leaves, batches commit one by one", s.name, s.text()))
	}
	if d := p.m.dead; d != nil {
		lines = append(lines, fmt.Sprintf("dead letters: %s; at most %s; ranges are made durable before output leaves, batches commit one by one", p.m.dead.sink.describe, d.limit))
	}
	if p.m.keeper != nil {
		lines = append(lines, p.m.keeper.Describe(p.m.name))
	}
	for _, n := range p.m.notes {
		lines = append(lines, "note: "+n)
	}
	return lines
}

// columnsText describes columns for people.
func columnsText(cols []state.Column) string {
	var parts []string
	for _, c := range cols {
		parts = append(parts, c.Name+" "+c.Type)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// fieldsText describes fields for people.
func fieldsText(fields []types.Field) string { return columnsText(types.StateColumns(fields)) }

// describeState returns the line that describes a state for people: how it is written, and which rows are sent on.
func describeState(x *stages.Operator, how, sent string) string {
	s, rows := x.State, stored.Of(x).Rows
	if s.TTL != nil {
		how += "; expire: " + s.TTL.String()
	}
	return fmt.Sprintf("state %s: %s by %s; %s%s; %d shards",
		s.Name, columnsText(rows.Values), columnsText(rows.Key), how, sent, plan.DefaultShards)
}

// describeStateful returns the line that describes an operator which keeps rows in a state. step is its plan text.
func describeStateful(x *stages.Operator, step string) string {
	return fmt.Sprintf("stage %s: %s; in state %s; %d shards", x.Name, step, x.State.Name, plan.DefaultShards)
}

// describeStateless is describeStateful for an operator that works on each batch separately, in the given tasks.
func describeStateless(x *stages.Operator, step, tasks string) string {
	return fmt.Sprintf("stage %s: %s; of each batch; %s", x.Name, step, tasks)
}

// streamText returns a stream's part of plan text, with one line for each step.
func streamText(name string, from, steps []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "stream %s from %s\n", name, strings.Join(slices.Sorted(slices.Values(from)), ", "))
	for _, step := range steps {
		fmt.Fprintf(&b, "  %s\n", step)
	}
	return b.String()
}

// fieldsInUse lists the fields that are decoded for the source with the given index.
func (b *binder) fieldsInUse(source int) string {
	var all []string
	for _, col := range b.optimized.Sources[source].Columns {
		if col.Needed() && col.Origin != rel.FromExpr {
			all = append(all, col.Name)
		}
	}
	return cmp.Or(strings.Join(all, ", "), "none")
}
