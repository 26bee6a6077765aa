package values

import "testing"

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
