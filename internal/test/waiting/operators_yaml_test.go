package waiting

import (
	"cmp"
	"fmt"
)

// yaml returns the variant in YAML.
func (v variant) yaml() string {
	y := v.inYAML(v.settings)
	text := yamlSources + y.states + fmt.Sprintf(`streams:
  %s
  %s
  billed: {from: invoices, steps: [{aggregate: {n: count()}}]}
  op: {from: %s, steps: [%s]}
  pairs: {from: op, steps: [{keep: [a, b]}]}
  totals: {from: pairs, steps: [{group_by: [a, b]}, {aggregate: {n: count()}}]}
`, yamlPaid, y.stream, cmp.Or(y.from, "invoices"), y.steps)
	if v.isUpdating() {
		return text
	}
	return text + "sinks:\n  results: {from: pairs, file: {dir: results}}\n"
}

const (
	setCopy   = `{set: {copy: 'k + "!"'}}`
	setSingle = "{set: {a: id, b: 0}}"
	setPair   = `{set: {a: "id ?? 0", b: "p.id ?? 0"}}`
	// yamlSums ends a stream. No id is negative, so b is 0.
	yamlSums = `{group_by: [k]}, {aggregate: {a: sum(id), b: "count_if(id < 0)"}`
)

// optional returns a text, formatted with a value, unless that is zero.
func optional[T comparable](format string, value T) string {
	var zero T
	if value == zero {
		return ""
	}
	return fmt.Sprintf(format, value)
}

func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

func passInYAML(settings) yamlText { return yamlText{steps: setSingle} }

// joinInYAML returns a join with further options.
func (s settings) joinInYAML(options string) yamlText {
	const marked = "marked: {from: payments, steps: [" + setCopy + "]}"
	where := map[string]string{"even": `, where: "(id + p.id) % 2 == 0"`, "later": `, where: "id < p.id"`}[s.Condition]
	hasPairs := s.Kind != "anti" && s.Kind != "semi"
	join := fmt.Sprintf(setCopy+", {join: {with: marked, on: {%s: %[1]s}, kind: %s, %s%s%s}}, ",
		cmp.Or(when(s.OnCopy, "copy"), "k"), s.Kind, options, where, when(hasPairs || where != "", ", as: p"))
	if hasPairs {
		return yamlText{steps: join + setPair, stream: marked}
	}
	return yamlText{steps: join + setSingle, stream: marked}
}

func intervalInYAML(s settings) yamlText {
	switch s.Shape {
	case "within":
		return s.joinInYAML(fmt.Sprintf("within: %dm", s.Size))
	case "between":
		return s.joinInYAML(fmt.Sprintf("between: [%dm, %dm]", -s.Offset, s.Size))
	}
	return s.joinInYAML(fmt.Sprintf("window: {tumbling: %dm, offset: %dm}", s.Size, s.Offset))
}

func (s settings) ttlInYAML() string {
	return optional(", ttl: %dm", s.TTL) + when(s.ByBatch, ", ttl_by: batch")
}

func unboundedInYAML(s settings) yamlText {
	return s.joinInYAML("unbounded: true" + s.ttlInYAML() + when(s.NullsDistinct, ", nulls: distinct"))
}

// sumsInYAML returns the sums of some windows.
func (s settings) sumsInYAML(shape string) yamlText {
	shape += optional(", allowed_lateness: %dm", s.Lateness)
	window := fmt.Sprintf("{window: {%s, retention: %dm%s}}, ", shape, s.Retention, when(s.ByBatch, ", by: batch"))
	return yamlText{steps: window + yamlSums + ", emit: closed}"}
}

func windowsInYAML(s settings) yamlText {
	if s.InMonths {
		size, slide, offset := s.months()
		shape := fmt.Sprintf("months: %d, offset: %dm", size, offset)
		return s.sumsInYAML(shape + optional(", every: %d", slide) + optional(", zone: %s", s.Zone))
	}
	shape := fmt.Sprintf("tumbling: %dm", s.Size)
	if s.Slide > 0 {
		shape = fmt.Sprintf("sliding: %dm, every: %dm", s.Size, s.Slide)
	}
	return s.sumsInYAML(shape + optional(", offset: %dm", s.Offset) + optional(", zone: %s", s.Zone))
}

func sessionsInYAML(s settings) yamlText { return s.sumsInYAML(fmt.Sprintf("session: %dm", s.Size)) }

func countsInYAML(s settings) yamlText {
	return s.sumsInYAML(fmt.Sprint("count: ", s.Size, optional(", every: %d", s.Slide), when(s.Trailing, ", trailing: true")))
}

func dedupInYAML(s settings) yamlText {
	return yamlText{steps: "{dedup: {by: [k]" + when(s.Last, ", keep: last") + s.ttlInYAML() + "}}, " + setSingle}
}

func ttlInYAML(s settings) yamlText {
	if !s.IsTable {
		return yamlText{steps: yamlSums + s.ttlInYAML() + "}"}
	}
	table := "states: {op_rows: {latest: {from: invoices, key: k, fields: [id]" + s.ttlInYAML() + "}}}\n"
	return yamlText{states: table, from: "op_rows", steps: setSingle}
}

func asOfInYAML(s settings) yamlText {
	return yamlText{
		states: fmt.Sprintf("states: {latest: {latest: {from: payments, key: k, fields: [id], history: %dm}}}\n", s.Retention),
		steps:  fmt.Sprintf("{lookup: {state: latest, key: k, as: p, as_of: at, kind: %s}}, %s", s.Kind, setPair),
	}
}

func overInYAML(s settings) yamlText {
	frame := optional(", rows: %d", s.Size) + optional(", range: %dm", s.Slide)
	return yamlText{steps: "{over: {per: [k], set: {b: sum(id)}" + frame + "}}, {set: {a: id}}"}
}

func rankingInYAML(s settings) yamlText {
	if s.Slide > 0 {
		return yamlText{}
	}
	return yamlText{steps: fmt.Sprintf(
		`{set: {a: id, b: 0, score: "id %% %d"}}, {top_n: {per: [k], by: [score%s], rows: %d, offset: %d, ties: %s%s}}`,
		scores, when(s.Last, " desc"), s.Size, s.Offset, s.Kind, when(!s.HidesRanks, ", rank: b"))}
}
