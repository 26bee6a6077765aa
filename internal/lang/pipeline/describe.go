package pipeline

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// text is the canonical description of everything that decides the results.
func (p *Pipeline) text(computed Description) string {
	var b strings.Builder
	fmt.Fprintf(&b, "pipeline %s\n", p.Decl.Name)
	for _, s := range p.Decl.Sources {
		fmt.Fprintf(&b, "source %s: %s; %s; on_bad_record %d", s.Name, s.Input.Describe, s.Decode.Text(), s.OnBad)
		if s.FailsViews {
			b.WriteString(" " + s.Policy())
		}
		if t := s.Time; t != nil {
			fmt.Fprintf(&b, "; time %s lateness %s idle %s future %s", s.TimeText(), t.Lateness,
				cmp.Or(t.Idle, plan.DefaultIdle), cmp.Or(t.Future, plan.DefaultFuture))
			if t.Advances {
				b.WriteString(" on_idle advance")
			}
		}
		if s.Decode.NullRule == plan.NullsByColumn {
			b.WriteString("; nulls " + plan.NullsByColumn)
		}
		if s.Decode.StatesDecimalPoint() {
			b.WriteString("; decimal point")
		}
		if s.Decode.SkipTombstones {
			b.WriteString("; tombstones skip")
		}
		if s.Load {
			b.WriteString("; load first")
		}
		b.WriteByte('\n')
	}
	for _, s := range p.Decl.Statics {
		fmt.Fprintf(&b, "static %s: %s; %s; key %s\n", s.Name, s.Input.Describe, s.Decode.Text(), s.Key.Text)
	}
	for _, f := range p.customsInText() {
		fmt.Fprintf(&b, "function %s, %s\n", f, f.Purity())
	}
	b.WriteString(computed.Text)
	for _, s := range p.Decl.Sinks {
		fmt.Fprintf(&b, "sink %s: %s", s.Name, s.Text())
		// A new directory can change these two, and a replay must not apply that to earlier batches.
		if s.DropsSuffix() {
			b.WriteString("; local times")
		}
		if s.WritesBinaryColumns() {
			b.WriteString("; binary columns")
		}
		b.WriteByte('\n')
	}
	if d := p.Decl.Dead; d != nil {
		fmt.Fprintf(&b, "dead letters: %s, %s\n", p.Decl.Dead.Sink.Describe, d.Limit.Definition())
	}
	return b.String()
}

// lines describe the sources, the computation and the sinks for people.
func (p *Pipeline) lines(computed Description) []string {
	var lines []string
	for i, s := range p.Decl.Sources {
		lines = append(lines, fmt.Sprintf("source %s: %s", s.Name, s.Input.Describe))
		lines = append(lines, "  "+s.Decode.Text()+"; fields in use: "+p.Binder.fieldsInUse(i))
		for _, line := range readingLines(s) {
			lines = append(lines, "  "+line)
		}
	}
	for _, s := range p.Decl.Statics {
		lines = append(lines, fmt.Sprintf("table %s: %s, by %s", s.Name, s.Input.Describe, s.Key.Text))
	}
	for _, f := range p.Customs() {
		lines = append(lines, fmt.Sprintf("function %s, %s", f, f.Purity()))
	}
	lines = append(lines, computed.Lines...)
	for _, s := range p.Decl.Sinks {
		lines = append(lines, fmt.Sprintf("sink %s: %s; ranges are made durable before output leaves, batches commit one by one", s.Name, s.Text()))
	}
	return lines
}

// readingLines describes the settings that control how a source is read, such as event time and the policy for bad
// records.
func readingLines(s *decl.Source) (lines []string) {
	if t := s.Time; t != nil {
		lines = append(lines, fmt.Sprintf("event time %s, %s", s.TimeField.Text, t.Describe()))
		if t.Advances {
			lines = append(lines, "the watermark advances while the source is idle")
		}
	}
	if con := s.Input; con.Mirror != nil {
		lines = append(lines, "committed offsets are shown in consumer group "+con.Kafka.Group)
	}
	if s.Decode.SkipTombstones {
		lines = append(lines, "tombstones are skipped")
	}
	if s.LoadsFirst() {
		lines = append(lines, "read to its present end before other sources begin")
	}
	if s.FailsViews {
		return append(lines, "a changing row on which a query fails only fails its views and holds its sinks; other bad records stop the pipeline")
	}
	return append(lines, [...]string{
		plan.Stop: "a bad record stops the pipeline", plan.Skip: "bad records go to _rejected",
		plan.DeadLetter: "bad records become dead letters",
	}[s.OnBad])
}

// completeOutline adds the details of each source to o, and settings, which are the lines that describe the whole
// pipeline. It does nothing if o is nil.
func (p *Pipeline) completeOutline(o *plan.Outline, settings []string) {
	if o == nil {
		return
	}
	o.Settings = settings
	for _, s := range p.Decl.Sources {
		o.Relation(s.Name).Details = append([]string{"reads " + s.Input.Describe}, readingLines(s)...)
	}
}

// settingLines describes the pipeline's dead letters and coordination service, and lists its notes.
func (p *Pipeline) settingLines() (lines []string) {
	if d := p.Decl.Dead; d != nil {
		lines = append(lines, fmt.Sprintf("dead letters: %s; at most %s; ranges are made durable before output leaves, batches commit one by one", p.Decl.Dead.Sink.Describe, d.Limit))
	}
	if p.Decl.Keeper != nil {
		lines = append(lines, p.Decl.Keeper.Describe(p.Decl.Name))
	}
	for _, n := range p.Decl.Notes {
		lines = append(lines, "note: "+n)
	}
	return lines
}

// ColumnsText describes columns for people.
func ColumnsText(cols []state.Column) string {
	var parts []string
	for _, c := range cols {
		parts = append(parts, c.Name+" "+c.Type)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// FieldsText describes fields for people.
func FieldsText(fields []types.Field) string { return ColumnsText(types.StateColumns(fields)) }

// DescribeState returns a readable line about the state of x. how says how the state is written, and sent says which
// rows are emitted downstream.
func DescribeState(x *stages.Operator, how, sent string) string {
	s, rows := x.State, stored.Of(x).Rows
	if s.TTL != nil {
		how += "; expire: " + s.TTL.String()
	}
	return fmt.Sprintf("state %s: %s by %s; %s%s; %d shards",
		s.Name, ColumnsText(rows.Values), ColumnsText(rows.Key), how, sent, plan.DefaultShards)
}

// DescribeStateful returns the line that describes an operator which keeps rows in a state. step is its plan text.
func DescribeStateful(x *stages.Operator, step string) string {
	return fmt.Sprintf("stage %s: %s; in state %s; %d shards", x.Name, step, x.State.Name, plan.DefaultShards)
}

// DescribeStateless returns the line that describes an operator which works on each batch separately. step is its plan
// text, and tasks describes the tasks that run it.
func DescribeStateless(x *stages.Operator, step, tasks string) string {
	return fmt.Sprintf("stage %s: %s; of each batch; %s", x.Name, step, tasks)
}

// StreamText returns a stream's part of plan text, with one line for each step.
func StreamText(name string, from, steps []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "stream %s from %s\n", name, strings.Join(slices.Sorted(slices.Values(from)), ", "))
	for _, step := range steps {
		fmt.Fprintf(&b, "  %s\n", step)
	}
	return b.String()
}

// fieldsInUse lists the fields that are decoded for the source with the given index.
func (b *Binder) fieldsInUse(source int) string {
	var all []string
	for _, col := range b.Optimized.Sources[source].Columns {
		if col.Needed() && col.Origin != rel.FromExpr {
			all = append(all, col.Name)
		}
	}
	return cmp.Or(strings.Join(all, ", "), "none")
}
