package values

import "testing"

func TestAKeyOfTheWrongTypeStopsALookupInAStaticTable(t *testing.T) {
	t.Parallel()
	const asNumber, asString = `{"code":7}`, `{"code":"7"}`
	for _, c := range []struct{ table, call, remedy string }{
		{asString, asNumber, "string(code)"},
		{asNumber, asString, "int(code)"},
		{asNumber + "\n" + `{"code":"8"}`, asString, ""}, // a table with both types tells them apart
		{`{"code":"8"}`, asNumber, ""},
	} {
		p := newProject(t)
		exits := p.commandsOf("p.yaml")
		lookUp := func(key string) {
			p.write("p.yaml", `pipeline: p
sources:
  calls: {file: {paths: [calls.jsonl]}, decode: json}
states:
  codes: {static: {file: {paths: [codes.jsonl]}, decode: json, key: code}}
streams:
  found:
    from: calls
    steps:
      - lookup: {state: codes, key: `+key+`, as: c}
      - aggregate: {n: count_if(c.code != nil)}
`)
		}
		p.write("codes.jsonl", c.table+"\n")
		p.write("calls.jsonl", c.call+"\n")
		lookUp("code")
		want := "n\n0"
		if c.remedy != "" {
			expectText(t, exits(exitStopped, runToEnd), "but table codes has it as a", "string() or int()")
			lookUp(c.remedy)
			want = "n\n1"
		}
		exits(0, runToEnd)
		expectText(t, exits(0, "query FILE found --format csv"), want)
	}
}
