package values

import (
	"fmt"
	"testing"
)

// The sides arrive in different runs, and the stop outlasts a restart.
func TestAKeyOfTheWrongTypeStopsAJoinOrALookup(t *testing.T) {
	t.Parallel()
	for name, step := range map[string]string{
		"unbounded": "join: {with: codes, on: {wanted: code}, unbounded: true, as: c}",
		"by time":   "join: {with: codes, on: {wanted: code}, within: 1h, as: c}",
		"table":     "lookup: {state: newest, key: wanted, as: c}",
		"aggregate": "lookup: {state: counts, key: wanted, as: c}",
	} {
		for _, c := range []struct{ stored, wanted, remedy string }{
			{`"7"`, `7`, "string(code)"},
			{`7`, `"7"`, "int(code)"},
			{`7`, `"guest"`, ""},
		} {
			t.Run(name+" "+c.wanted, func(t *testing.T) {
				t.Parallel()
				p := newProject(t)
				exits := p.commandsOf("p.yaml")
				const record = `{"code":%s,"at":"2026-01-01T00:00:00Z"}` + "\n"
				p.write("codes.jsonl", fmt.Sprintf(record, c.stored))
				p.write("calls.jsonl", "")
				p.write("p.yaml", callsWithCodes("code", step))
				exits(0, runToEnd)
				p.write("calls.jsonl", fmt.Sprintf(record, c.wanted))
				if c.remedy == "" {
					exits(0, runToEnd)
					return
				}
				for range 2 {
					expectText(t, exits(exitStopped, runToEnd), "wanted of found has", `7 and "7"`, "string() or int()")
				}
				p.write("p.yaml", callsWithCodes(c.remedy, step))
				expectText(t, exits(exitStopped, runToEnd), "--rebuild found")
				exits(0, "migrate FILE --rebuild found")
				exits(0, runToEnd)
				expectText(t, exits(0, "query FILE found --format csv"), "n\n1")
			})
		}
	}
}

func callsWithCodes(wanted, step string) string {
	return `pipeline: p
sources:
  calls: {file: {paths: [calls.jsonl]}, decode: json, types: {at: timestamp}, time: {field: at, lateness: 1h}}
  codes: {file: {paths: [codes.jsonl]}, decode: json, types: {at: timestamp}, time: {field: at, lateness: 1h}}
states:
  newest: {latest: {from: codes, key: code}}
streams:
  counts: {from: codes, steps: [{group_by: [code]}, {aggregate: {n: count()}}]}
  found:
    from: calls
    steps:
      - set: {wanted: ` + wanted + `}
      - ` + step + `
      - aggregate: {n: count_if(c.code != nil)}
`
}
