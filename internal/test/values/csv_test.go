package values

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

// people returns a pipeline with a table of the CSV files in its directory.
func people(options string) string {
	return `CREATE TABLE t (id text PRIMARY KEY, name text NOT NULL, email text)
		WITH (connector = 'file', paths = '*.csv', format = 'csv'` + options + ");"
}

const emails = "SELECT '<' || id || '>', '<' || name || '>', coalesce('<' || email || '>', 'null') FROM t ORDER BY id"

func TestEmptyCellsInSQL(t *testing.T) {
	t.Parallel()
	for options, want := range map[string][]string{
		"":                     {"<>,<>,null", "<a>,<>,<>", `<b>,<B>,<\N>`},
		", nulls = 'listed'":   {"<>,<>,<>", "<a>,<>,<>", `<b>,<B>,<\N>`},
		`, null_values = '\N'`: {"<>,<>,<>", "<a>,<>,<>", "<b>,<B>,null"},
	} {
		p := newProject(t)
		p.write("1.csv", "id,name,email,other\n,,,x\na,\"\",\"\",x\nb,B,\\N,x\n")
		if log := p.run(0, people(options)); strings.Contains(log, "empty cells") {
			t.Errorf("with %q, the run warns:\n%s", options, log)
		}
		p.selects(emails, want...)
	}
}

func TestTheRuleForNullsIsAnEdit(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("1.csv", "id,name,email\na,A,\n")
	p.run(0, people(", nulls = 'listed'"))
	expectText(t, p.run(exitStopped, people("")), "nulls")
	p.exits(0, "migrate", "--rebuild", "t")
	p.selects(emails, "<a>,<A>,null")
}

// ageCSV makes the store look like that of release d9b0645f3.
func (p project) ageCSV() {
	withoutSettings := aged.Edit(func(stored []byte) any {
		var sources []plan.Part
		check(p.t, json.Unmarshal(stored, &sources))
		sources[0].Settings = slices.DeleteFunc(sources[0].Settings, func(s plan.Setting) bool {
			return s.Name == plan.NullsSetting || s.Name == "decimal"
		})
		return sources
	})
	aged.Store(p.t, p.path("data/p"), "p", txstate.Semantics10, aged.Members{"sources": withoutSettings, "upgraded": nil})
}

func TestAnOlderTableKeepsItsEmptyTexts(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("1.csv", "id,name,email\na,A,\n")
	p.run(0, people(", nulls = 'listed'"))
	p.ageCSV()
	p.write("2.csv", "id,name,email\nb,B,\n")
	p.run(0, people(""))
	p.selects(emails, "<a>,<A>,<>", "<b>,<B>,<>")

	p.write("3.csv", "id,name,email\nc,C,\n")
	p.run(0, "SET migration.auto = true;"+people("")+strings.Replace(people(""), "TABLE t", "TABLE fresh", 1)+
		"CREATE MATERIALIZED VIEW v AS SELECT count(email) FROM t")
	p.selects("SELECT v.count, (SELECT count(email) FROM fresh) FROM v", "3,0")
	p.exits(0, "migrate", "--rebuild", "t")
	p.selects("TABLE v", "3")
}

// notes returns a pipeline that counts the rows and the texts of a stream.
func notes(table, columns, options string) string {
	return fmt.Sprintf(`CREATE TABLE %[1]s (%[2]s) WITH (connector = 'file', paths = '%[1]s*.in', %[3]s);
		CREATE MATERIALIZED VIEW %[1]s_counts AS SELECT count(*) AS n, count(note) AS notes FROM %[1]s;`, table, columns, options)
}

const (
	nullable = "id int, note text"
	inCSV    = "format = 'csv'"
)

func TestRowsOfNullsInSQL(t *testing.T) {
	t.Parallel()
	const rows = "id,note\n1,a\n,\n"
	for _, c := range []struct{ columns, options, text, want string }{
		{nullable, ", blank_rows = 'keep'", rows, "2,1"},
		{nullable, ", blank_rows = 'keep'", strings.ReplaceAll(rows, "\n", "\r\n"), "2,1"},
		{nullable, ", blank_rows = 'skip'", rows, "1,1"},
		{nullable + " NOT NULL", "", rows, "1,1"},
		{"id int PRIMARY KEY, note text", "", rows, "1,1"},
	} {
		p := newProject(t)
		p.write("t.in", c.text)
		if c.options != "" {
			expectText(t, p.run(exitStopped, notes("t", c.columns, inCSV)), "only separators", strings.TrimPrefix(c.options, ", "))
		}
		p.run(0, notes("t", c.columns, inCSV+c.options))
		p.selects("TABLE t_counts", c.want)
		p.exits(0, "replay", "--verify")
	}
}

func TestAFileWithOneColumnDoesNotTurnANullIntoAText(t *testing.T) {
	t.Parallel()
	file := func(selected string) string {
		return `CREATE TABLE t (id int, note text) WITH (connector = 'file', paths = 't.in', format = 'json');
			CREATE TABLE o WITH (connector = 'file', dir = 'out', format = 'csv') AS SELECT ` + selected + ` FROM t`
	}
	p := newProject(t)
	p.write("t.in", "{}\n")
	expectText(t, p.run(exitStopped, file("note")), "note is null", "replace the null with a text")
	for _, selected := range []string{"coalesce(note, '') AS note", "id"} {
		p = newProject(t)
		p.write("t.in", "{}\n")
		p.run(0, file(selected))
		expectText(t, p.written("out/o-*"), "\n\"\"\n")
	}
}

func TestATableThatChangesToCSVIsNew(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("t1.in", `{"id":1,"note":"a"}`+"\n")
	p.run(0, notes("t", nullable, "format = 'json'"))
	check(t, os.Remove(p.path("t1.in")))
	p.write("t2.in", "id,note\n2,\n")
	p.write("p.sql", notes("t", nullable, inCSV))
	p.exits(0, "migrate", "--accept")
	p.run(0, notes("t", nullable, inCSV))
	p.selects("TABLE t_counts", "2,1")
}

func TestARemovedTableReturnsWithItsRuleForNulls(t *testing.T) {
	t.Parallel()
	for isOld, want := range map[bool]string{true: "2,2", false: "3,1"} {
		p := newProject(t)
		other := "SET migration.auto = true;" + notes("u", nullable, inCSV)
		both := other + notes("t", nullable, inCSV)
		p.write("t1.in", "id,note\n1,a\n")
		if isOld {
			p.run(0, other+notes("t", nullable, inCSV+", nulls = 'listed'"))
			p.ageCSV()
		}
		p.run(0, both)
		p.run(0, other)
		p.write("t2.in", "id,note\n2,\n,\n")
		if !isOld {
			expectText(t, p.run(exitStopped, both), "only separators")
			both = other + notes("t", nullable, inCSV+", blank_rows = 'keep'")
		}
		p.run(0, both)
		p.selects("TABLE t_counts", want)
	}
}

func TestDroppingNotNullChangesEmptyCells(t *testing.T) {
	t.Parallel()
	for columns, rebuilt := range map[string][]string{
		nullable:                        {"--rebuild", "t_counts"},
		"id int PRIMARY KEY, note text": {"--rebuild", "t", "--rebuild", "t_counts"},
	} {
		file := func(constraint string) string { // the plan of count(note) depends on NOT NULL
			return strings.Replace(notes("t", columns+constraint, inCSV), "count(note)", "count(*) FILTER (WHERE note = '')", 1)
		}
		p := newProject(t)
		p.write("t.in", "id,note\n1,\n")
		p.run(0, file(" NOT NULL"))
		p.selects("TABLE t_counts", "1,1")
		expectText(t, p.run(exitStopped, file("")), "an empty cell of column note: was the empty text, is null")
		p.exits(0, "migrate", rebuilt...)
		p.selects("TABLE t_counts", "1,0")
	}
}

func TestNamesOfColumnsMayBeSeparatedByCommas(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("1.csv", "a,A\nb,B\n")
	p.run(0, people(", columns = 'id, name', optional_columns = 'email,phone'"))
	p.selects(emails, "<a>,<A>,null", "<b>,<B>,null")
}

// parcels returns a pipeline with a view of the topic "rows".
func (b broker) parcels(options string) string {
	return b.connection() + `CREATE TABLE t (item text, kilos numeric) WITH (connector = 'kafka', topics = 'rows', format = 'csv'` +
		options + "); CREATE MATERIALIZED VIEW v AS TABLE t"
}

func TestATopicHasTheSettingsOfAFile(t *testing.T) {
	t.Parallel()
	const semicolons = ", separator = ';'"
	for _, c := range []struct{ options, record, remedy, want string }{
		{semicolons, "tea;1,5", "", "tea 1.5"},
		{semicolons, "tea;1.5", "", "tea 1.5"},
		{"", "tea,1.250", "", "tea 1.25"},
		{semicolons, "tea;1,250", "decimal = '.'", "tea 1250"},
		{"", `tea,"1,250"`, "decimal = '.'", "tea 1250"},
		{semicolons + ", decimal = ','", "tea;1,250", "", "tea 1.25"},
		{"", `5" nail,1`, "quotes = 'bare'", `5" nail 1`},
		{"", `"Best" tea,1`, "quotes = 'none'", `"Best" tea 1`},
		{"", `a\,b,1`, "escape = 'backslash'", "a,b 1"},
		{", spaces = 'trim'", " tea , 1", "", "tea 1"},
	} {
		t.Run(c.record, func(t *testing.T) {
			t.Parallel()
			b, p := newBroker(t), newProject(t)
			b.send(kgo.StringRecord(c.record))
			if c.remedy != "" {
				expectText(t, p.run(exitStopped, b.parcels(c.options)), "set "+c.remedy)
				c.options += ", " + c.remedy
			}
			p.run(0, b.parcels(c.options))
			p.selects(fmt.Sprintf("SELECT item || ' ' || kilos::float8 = '%s' FROM v", c.want), "true")
		})
	}
}

func TestADecimalPointCanBeStatedLater(t *testing.T) {
	t.Parallel()
	b, p := newBroker(t), newProject(t)
	b.send(kgo.StringRecord("tea,1.5"))
	p.run(0, b.parcels(""))
	b.send(kgo.StringRecord(`tea,"1,250"`))
	p.run(exitStopped, b.parcels(""))
	p.run(0, b.parcels(", decimal = '.'"))
	p.selects("SELECT sum(kilos)::float8 FROM v", "1251.5")
}

func TestAnUpgradeAsksForTheDecimalMarkOfATopic(t *testing.T) {
	t.Parallel()
	const semicolons = ", separator = ';'"
	for _, c := range []struct{ record, mark, want string }{
		{"tea;1.5", "", "1.5"},
		{"tea;1,250", ".", "1250"},
		{"tea;1,250", ",", "1.25"},
	} {
		b, p := newBroker(t), newProject(t)
		b.send(kgo.StringRecord(c.record))
		p.run(0, b.parcels(semicolons+", decimal = '.'"))
		p.ageCSV()
		file := b.parcels(semicolons)
		if c.mark != "" {
			expectText(t, p.run(exitStopped, file), `"1,250" is ambiguous`, "set decimal = '"+c.mark+"'")
			file = b.parcels(semicolons + ", decimal = '" + c.mark + "'")
		}
		if c.mark == "," {
			p.write("p.sql", file)
			p.exits(0, "migrate", "--rebuild", "v")
		}
		p.run(0, file)
		p.selects("SELECT kilos::float8 FROM v", c.want)
	}
}

func TestTheCellsOfASinkLeaveOutItsKey(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ key, options, wantKey, want string }{
		{" PRIMARY KEY", "", "tea", "shelf,5"},
		{"", "", "tea", "shelf,5"},
		{"", ", key = 'place'", "shelf", "tea,shelf,5"},
		{" PRIMARY KEY", ", fields = 'units, _key'", "tea", "5,tea"},
	} {
		s := newStock(t, "")
		s.broker.send(kgo.KeyStringRecord("tea", "shelf,5"))
		s.run(0, s.relay("_key text"+c.key+", place text, units int", "format = 'csv'", "format = 'csv'"+c.options, "TABLE t"))
		s.expectFirstValue(t, c.want)
		s.expectKeys(c.wantKey)
	}
}

func TestAnUpgradeDoesNotChangeTheCellsOfASink(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	file := func(options string) string {
		return s.relay("_key text PRIMARY KEY, units int", "format = 'csv'", "format = 'csv'"+options, "TABLE t")
	}
	const allCells = "fields = '_key, units'"
	s.broker.send(kgo.KeyStringRecord("tea", "5"))
	s.run(0, file(", "+allCells))
	s.ageCSV()
	expectText(t, s.run(exitStopped, file("")), allCells, "fields = 'units'")
	s.run(0, file(", "+allCells))
}

func TestKeysInCSV(t *testing.T) {
	t.Parallel()
	const reads, writes = "format = 'csv', decode_key = 'csv'", "format = 'csv', encode_key = 'csv'"
	for name, c := range map[string]struct{ columns, reads, writes, key, value, wantKey, wantValue string }{
		"one cell": {"_key text PRIMARY KEY, n int", reads, writes, `"a,""b"""`, "1", `"a,""b"""`, "1"},
		"fields of the key": {
			`"_key.z" int, "_key.a" text, n int, PRIMARY KEY ("_key.z", "_key.a")`, reads, writes + `, key = '_key.z, _key.a'`,
			`7,""`, "1", `7,""`, "1",
		},
		"a primary key in the value": {
			"z int, at timestamptz, PRIMARY KEY (z, at)",
			`format = 'csv', "decode_key.csv.separator" = '|', types.at = 'timestamp_s'`,
			`format = 'csv', key = 'z, at', "encode_key.csv.types.at" = 'timestamp_ms'`,
			"7|60", "7,60", "7,60000", "7,1970-01-01T00:01:00Z",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStock(t, "")
			file := s.relay(c.columns, c.reads, c.writes, "TABLE t")
			s.broker.send(kgo.KeyStringRecord(c.key, c.value))
			s.run(0, file)
			s.expectKeys(c.wantKey)
			s.expectFirstValue(t, c.wantValue)
			s.broker.send(tombstone(c.key))
			s.run(0, file)
			s.expectKeys()
			s.exits(0, "replay", "--verify")
		})
	}
}

func TestASinkWritesWhatJavaReads(t *testing.T) {
	t.Parallel()
	const columns = "at timestamptz, day date, clock time, up float8, down real"
	const units = "format = 'csv', types.at = 'timestamp_ms', types.day = 'timestamp_days', types.clock = 'timestamp_ms'"
	const record = "-1700000000123,19000,3600001,Infinity,-Infinity"
	s := newStock(t, "")
	s.broker.send(kgo.StringRecord(record))
	s.run(0, s.relay(columns, units, units, "TABLE t"))
	s.expectFirstValue(t, record)

	for at, want := range map[string]string{
		"2026-01-01T00:00:00.0001Z": "is not a whole number of units",
		"infinity":                  "cannot be written as a number",
	} {
		s := newStock(t, "")
		s.broker.send(kgo.StringRecord(at + ",,,,"))
		expectText(t, s.run(exitStopped, s.relay(columns, "format = 'csv'", units, "TABLE t")), want)
	}
	for option, want := range map[string]string{
		"types.up = 'timestamp_ms'":   "only a time has a unit",
		"types.when = 'timestamp_ms'": "writes no cell when",
		"types.clock = 'timestamp_s'": "cannot have the unit timestamp_s",
	} {
		expectText(t, s.run(exitInvalid, s.relay(columns, units, "format = 'csv', "+option, "TABLE t")), want)
	}
}

func TestKeysAndUnitsOfCSVInYAML(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	s.write("p.yaml", fmt.Sprintf(`pipeline: p
connections: {kafka: {brokers: [%q]}}
sources:
  input:
    kafka: {topics: [rows]}
    decode: {csv: {separator: ";", decimal: ","}}
    decode_key: csv
    types: {_key.shop: int, _key.item: string, at: timestamp, kilos: float, ratio: float}
sinks:
  copy:
    from: input
    kafka: {topic: stock, key: "{item: _key.item, shop: _key.shop}"}
    encode: {csv: {types: {at: timestamp_s}}}
    encode_key: {csv: {separator: tab}}
`, s.broker.addr))
	s.broker.send(kgo.KeyStringRecord("7,tea", "1970-01-01T00:01:00Z;1,250;-Infinity"))
	s.succeeds("run", s.path("p.yaml"), "--data", s.path("data"), "--until", "caught-up", "--listen", "off")
	s.expectKeys("tea\t7")
	s.expectFirstValue(t, "60,1.25,-Infinity")
}
