package values

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

// Each text is 1 March to PostgreSQL, as in SELECT '2026-03-01T00:00:00+01:00'::date.
func TestADateIsTheDayThatIsWritten(t *testing.T) {
	const day = "to_char(c, 'MMDD')::int"
	test := func(name, text, options string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for format, content := range map[string]string{
				"json":     `{"c":"` + text + `"}`,
				"csv":      "c\n" + text,
				"debezium": `{"op":"c","after":{"c":"` + text + `"}}`,
			} {
				p := newProject(t)
				p.write("in", content+"\n")
				p.expectSum(summing("c date", "connector = 'file', paths = 'in', format = '"+format+"'"+options, day), "301")
			}
		})
	}
	test("east", "2026-03-01T00:00:00+01:00", "")
	test("west", "2026-03-01 23:30:00-08", "")
	test("a named zone", "2026-03-01 00:00:00 Asia/Tokyo", "")
	test("a declared zone", "2026-03-01", `, "types.c.zone" = 'Asia/Tokyo'`)
}

func TestTheDatesOfAnArrayAreTheDaysThatAreWritten(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("in", `{"c":["2026-03-01T00:00:00+01:00"]}`+"\n")
	p.expectSum(summing("c date[]", "connector = 'file', paths = 'in', format = 'json'", "to_char(c[1], 'MMDD')::int"), "301")
}

func TestAnUpgradeReadsTheDatesOfATopicAgain(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	record := &kgo.Record{Topic: "rows", Value: []byte(`{"c":"2026-03-01T00:00:00+01:00"}`)}
	check(t, b.client().ProduceSync(t.Context(), record).FirstErr())
	source := "connector = 'kafka', brokers = '" + b.addr + "', topics = 'rows', format = 'json'"
	pipeline := summing("c date PRIMARY KEY", source, "to_char(c, 'MMDD')::int")
	p := newProject(t)
	p.expectSum(pipeline, "301")
	aged.Store(t, p.path("data/p"), "p", txstate.Semantics9, nil)
	p.run(0, pipeline)
	expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n301\n")
	if got := aged.Corrections(t, p.path("data/p"), "p"); len(got) != 1 || got[0] != "date-offsets" {
		t.Errorf("the corrections are %v", got)
	}
}
