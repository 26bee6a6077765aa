package values

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

const (
	inNewYork = "SET timezone = 'America/New_York';"
	asWritten = `"types.at.zone" = 'none'`
	fromUTC   = `"types.at.zone" = 'UTC'`
)

// withoutZones removes the settings that earlier releases lack from the sources of a definition.
var withoutZones = aged.Edit(func(stored []byte) any {
	var sources []plan.Part
	if err := json.Unmarshal(stored, &sources); err != nil {
		panic(err)
	}
	for i, s := range sources {
		sources[i].Settings = slices.DeleteFunc(s.Settings, func(s plan.Setting) bool { return strings.HasPrefix(s.Name, "time zone") })
	}
	return sources
})

// ageZones makes a store whose columns have the zone none look like one of the release that converted all times to UTC.
func (p project) ageZones() {
	aged.Store(p.t, p.path("data/p"), "p", txstate.Semantics10, aged.Members{"sources": withoutZones})
}

// hourly returns a pipeline that counts by the hours of its event time.
func hourly(columns string, options ...string) string {
	options = append(options, "connector = 'file', paths = '*.jsonl', format = 'json'")
	return `CREATE TABLE t (` + columns + `) WITH (` + strings.Join(options, ", ") + `);
		CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS n FROM t, tumble(at, interval '1 hour') GROUP BY 1`
}

const (
	byLocalTime = "event_time = 'at', lateness = '0s'"
	hoursOfView = "SELECT extract(hour FROM window_start), n FROM v ORDER BY 1"
)

// arrives appends a record of 2 March 2026 to the input.
func (p project) arrives(clock string) {
	p.write("in.jsonl", p.written("in.jsonl")+`{"at":"2026-03-02T`+clock+`"}`+"\n")
}

func TestAnUpgradeAsksWhetherTimesAreInUTC(t *testing.T) {
	t.Parallel()
	for option, want := range map[string][]string{asWritten: {"15,1", "16,1"}, fromUTC: {"10,1", "11,1"}} {
		p := newProject(t)
		p.arrives("15:00:00Z")
		p.run(0, inNewYork+hourly("at timestamp", byLocalTime, asWritten))
		p.ageZones()
		p.arrives("16:00:00Z")
		p.arrives("17:00:00Z")
		expectText(t, p.run(exitStopped, inNewYork+hourly("at timestamp", byLocalTime)), "t.at", option)
		p.run(0, inNewYork+hourly("at timestamp", byLocalTime, option))
		p.selects(hoursOfView+" LIMIT 2", want...)
	}
}

func TestAnUpgradeConvertsTimesWithAnOffsetAndTheirWatermark(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.arrives("10:00:00-05:00")
	p.run(0, inNewYork+hourly("at timestamp", byLocalTime, asWritten))
	p.ageZones()
	p.arrives("11:00:00-05:00")
	p.arrives("12:00:00-05:00")
	p.run(0, inNewYork+hourly("at timestamp", byLocalTime))
	p.selects(hoursOfView+" LIMIT 2", "10,1", "11,1")
}

func TestAnUpgradeWithoutInputDoesNotKeepAWatermarkInUTC(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.arrives("15:00:00Z")
	p.run(0, inNewYork+hourly("at timestamp", byLocalTime, asWritten))
	p.ageZones()
	check(t, os.Remove(p.path("in.jsonl")))
	expectText(t, p.run(exitStopped, inNewYork+hourly("at timestamp", byLocalTime)), asWritten, fromUTC)
	converting := inNewYork + hourly("at timestamp", byLocalTime, fromUTC)
	expectText(t, p.run(exitStopped, converting), "previous event time", "--rebuild v --from-input")
	p.exits(0, "migrate", "--rebuild", "v", "--from-input")
	p.write("next.jsonl", `{"at":"2026-03-02T16:00:00Z"}`+"\n"+`{"at":"2026-03-02T17:00:00Z"}`+"\n")
	p.run(0, converting)
	p.selects(hoursOfView+" LIMIT 1", "11,1")
}

func TestAnUpgradeWithoutInputShiftsNoTimeUnasked(t *testing.T) {
	t.Parallel()
	for option, want := range map[string][]string{asWritten: {"15,2"}, fromUTC: {"10,1", "15,1"}} {
		file := func(options string) string {
			return inNewYork + `CREATE TABLE t (at timestamp) WITH (connector = 'file', paths = '*.jsonl', format = 'json'` + options + `);
				CREATE MATERIALIZED VIEW v AS SELECT extract(hour FROM at) AS h, count(*) AS n FROM t GROUP BY 1`
		}
		p := newProject(t)
		p.arrives("15:00:00Z")
		p.run(0, file(", "+asWritten))
		p.ageZones()
		check(t, os.Remove(p.path("in.jsonl")))
		p.write("next.jsonl", `{"at":"2026-03-02T15:30:00Z"}`+"\n")
		expectText(t, p.run(exitStopped, file("")), option)
		p.run(0, file(", "+option))
		p.selects("SELECT h, n FROM v ORDER BY 1", want...)
	}
}

func TestAnEditOfTheTimeZoneMovesTheWatermark(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, columns, suffix, hour string }{
		{"", "at timestamp", "Z", "11,1"},
		{"SET timezone = 'America/Los_Angeles';", "at timestamptz", "", "16,1"},
	} {
		p := newProject(t)
		p.arrives("15:00:00" + c.suffix)
		p.run(0, c.before+hourly(c.columns, byLocalTime))
		p.arrives("16:00:00" + c.suffix)
		p.arrives("17:00:00" + c.suffix)
		edited := inNewYork + hourly(c.columns, byLocalTime)
		p.write("p.sql", edited)
		if c.suffix != "" {
			expectText(t, p.exits(exitInvalid, "migrate", "--accept"), "previous event time")
		}
		p.exits(0, "migrate", "--rebuild", "v")
		p.run(0, edited)
		p.selects(hoursOfView+" LIMIT 1 OFFSET 1", c.hour)
	}
}

func TestTheZoneOfAGeneratedEventTimeIsThatOfItsInput(t *testing.T) {
	t.Parallel()
	file := hourly("sent timestamp, at timestamp GENERATED ALWAYS AS (sent + interval '1 minute') STORED", byLocalTime)
	p := newProject(t)
	p.write("1.jsonl", `{"sent":"2026-03-02T15:00:00Z"}`+"\n")
	p.run(0, file)
	expectText(t, p.run(exitStopped, inNewYork+file), "time zone of event time column sent")
}

func TestAnUpgradeAsksWhetherThePropertiesOfRecordsAreInUTC(t *testing.T) {
	t.Parallel()
	const at = "2026-03-02T15:00:00Z"
	for column, key := range map[string]string{"_timestamp": "", "_key": at, "_key.at": `{"at":"` + at + `"}`, "_headers.at": ""} {
		option := `"types.` + column + `.zone" = `
		format := "format = 'json'"
		if column == "_key.at" {
			format += ", decode_key = 'json'"
		}
		for zone, want := range map[string]string{"'none'": "2026-03-02 15:00:00", "'UTC'": "2026-03-02 10:00:00"} {
			b, p := newBroker(t), newProject(t)
			file := func(options string) string {
				return inNewYork + b.connection() + `CREATE TABLE t (n int, "` + column + `" timestamp)
						WITH (connector = 'kafka', topics = 'rows', ` + format + options + `);
					CREATE MATERIALIZED VIEW v AS SELECT max("` + column + `") AS at FROM t`
			}
			b.send(&kgo.Record{
				Key: []byte(key), Value: []byte(`{"n":1}`), Headers: []kgo.RecordHeader{{Key: "at", Value: []byte(at)}},
				Timestamp: time.Date(2026, 3, 2, 15, 0, 0, 0, time.UTC),
			})
			p.run(0, file(", "+option+"'none'"))
			p.ageZones()
			expectText(t, p.run(exitStopped, file("")), "t."+column, option+zone)
			p.run(0, file(", "+option+zone))
			p.selects("SELECT at::text FROM v", want)
		}
	}
}

func TestAnUpgradeAsksAboutTimesThatOnlyASinkGets(t *testing.T) {
	t.Parallel()
	file := func(options string) string {
		return inNewYork + `CREATE TABLE t (at timestamp) WITH (connector = 'file', paths = '*.jsonl', format = 'json'` + options + `);
			CREATE TABLE o WITH (connector = 'file', dir = 'out', format = 'json') AS TABLE t`
	}
	for option, want := range map[string]string{asWritten: "T16:00:00Z", fromUTC: "T11:00:00Z"} {
		p := newProject(t)
		p.arrives("15:00:00Z")
		p.run(0, file(", "+asWritten))
		p.ageZones()
		p.arrives("16:00:00Z")
		expectText(t, p.run(exitStopped, file("")), option)
		p.run(0, file(", "+option))
		expectText(t, p.written("out/o-*"), want)
	}
}
