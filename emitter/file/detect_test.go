package file

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/hashicorp/go-hclog"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/format/csvscan"
)

func put(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func openSource(t *testing.T, dir string, s Source, framing emitter.Framing) *Emitter {
	t.Helper()
	s.tuning = quick
	em, err := s.Open("src", framing, emitter.Env{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	return em.(*Emitter)
}

func jsonFiles(globs ...string) Source {
	return Paths(globs...).Expect(emitter.Content{JSON: true}).(Source)
}

// step plans, reads and commits one batch, and returns its ranges and records.
func (r *run) step() (ranges []batch.Range, records []batch.Record) {
	r.t.Helper()
	r.admit(r.em.Discovered())
	for _, p := range r.em.Partitions() {
		if rg, ok := r.em.Plan(p, r.at[p].Next, emitter.Limit{Records: 7}); ok {
			ranges, records = append(ranges, rg), append(records, r.records(rg)...)
			r.at[p] = rg.Position()
		}
	}
	r.em.Ack(1, ranges)
	return ranges, records
}

func (r *run) records(rg batch.Range) (records []batch.Record) {
	r.t.Helper()
	if err := r.em.Read(context.Background(), rg, func(c *batch.Chunk) error {
		for _, rec := range c.Records { // the chunk's memory is reused after Ack
			rec.Key, rec.Value, rec.Headers = slices.Clone(rec.Key), slices.Clone(rec.Value), batch.CloneHeaders(rec.Headers)
			records = append(records, rec)
		}
		return nil
	}); err != nil {
		r.t.Fatalf("Read(%v): %v", rg, err)
	}
	return records
}

// drain commits all that a bounded run reads, or what precedes an error.
func (r *run) drain() (ranges []batch.Range, records []batch.Record) {
	r.t.Helper()
	ends, err := r.em.Ends(context.Background())
	if err != nil {
		r.t.Fatalf("Ends: %v", err)
	}
	r.until("end", func() bool {
		more, read := r.step()
		ranges, records = append(ranges, more...), append(records, read...)
		for p, end := range ends {
			if r.at[p].Next < end {
				return r.em.Err() != nil
			}
		}
		return true
	})
	return ranges, records
}

// expect commits batches until there are as many records as in want, and compares them.
func (r *run) expect(want ...string) (ranges []batch.Range) {
	r.t.Helper()
	var got []string
	r.until(fmt.Sprint("records ", want), func() bool {
		more, records := r.step()
		ranges, got = append(ranges, more...), append(got, values(records)...)
		return len(got) >= len(want) || r.em.Err() != nil
	})
	if !slices.Equal(got, want) {
		r.t.Fatalf("records %q, want %q; error %v", got, want, r.em.Err())
	}
	return ranges
}

func values(records []batch.Record) (texts []string) {
	for _, r := range records {
		texts = append(texts, string(r.Value))
	}
	return texts
}

func inUTF16(text string, bigEndian bool) string {
	var b []byte
	for _, u := range utf16.Encode([]rune(text)) {
		b = append(b, byte(u), byte(u>>8))
		if bigEndian {
			slices.Reverse(b[len(b)-2:])
		}
	}
	return string(b)
}

func compress(format, text string) string {
	var b bytes.Buffer
	var w io.WriteCloser
	switch format {
	case "gzip":
		w = gzip.NewWriter(&b)
	case "zstd":
		w, _ = zstd.NewWriter(&b)
	case "lz4":
		w = lz4.NewWriter(&b)
	}
	io.WriteString(w, text)
	w.Close()
	return b.String()
}

func TestCSVAsItIsSavedGivesTheSameRows(t *testing.T) {
	const clean = "id,name,price\n1,Zoë,19.5\n2,\"a\"\"b\",7\n"
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(clean) }
	for _, c := range []struct{ text, found string }{
		{clean, ""},
		{"\ufeff" + with("\n", "\r\n"), ""},
		{with("\n", "\r"), "line_end: cr"},
		{with("19.5\n", "19.5\r"), "line_end: cr"},
		{with(",", ";"), `separator: ";", decimal: "."`},
		{with(",", ";", ".", ","), `separator: ";", decimal: ","`},
		{with("19.5", `"19,5"`), `decimal: ","`},
		{with(",", "\t"), `separator: tab, decimal: "."`},
		{"sep=:\n" + with(",", ":"), `separator: ":", header_line: 2, decimal: "."`},
		{with(",", " | "), `separator: "|", decimal: ".", spaces: trim`},
		{with(",", ", "), "spaces: trim"},
		{with("\n", " \n"), "spaces: trim"},
		{"Orders,,\n,,\n" + clean, "header_line: 3"},
		{"Orders, by day\nExported,2026-01-31\n\n" + clean, "header_line: 4"},
		{"Orders of May\n" + with(",", ";", ".", ","), `separator: ";", header_line: 2, decimal: ","`},
		{"\n" + with("19.5\n", "19.5\n,,\n  \n") + ",,\n,,", ""},
		{inUTF16("\ufeff"+clean, false), "encoding: utf-16le"},
		{inUTF16("\ufeff"+clean, true), "encoding: utf-16be"},
		{inUTF32("\ufeff" + clean), "encoding: utf-32le"},
		{compress("gzip", inUTF16("\ufeff"+clean, false)), "compression: gzip, encoding: utf-16le"},
		{compress("zstd", clean), "compression: zstd"},
		{compress("lz4", clean), "compression: lz4"},
	} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "f"), c.text)
		s, err := Detect(filepath.Join(dir, "f"))
		if err != nil || s.Decode != "csv" || s.Format.String() != c.found || csvscan.Fold(s.Columns[2]) != "price" {
			t.Errorf("%q is detected as %s with columns %q, %v; want %s", c.text, s, s.Columns, err, c.found)
			continue
		}
		for _, format := range []Format{{}, s.Format} {
			source := Paths("f").WithFormat(format).Expect(emitter.Content{Used: []string{"price"}}).(Source)
			r := mustBegin(t, openSource(t, dir, source, emitter.CSV), nil)
			_, records := r.drain()
			var got []string
			for _, rec := range records {
				d := csvscan.DialectOf(&rec)
				cells, _, _ := d.Split(rec.Value, nil, nil)
				price, _ := d.Number(nil, cells[2])
				got = append(got, fmt.Sprintf("%d %s %s %s", rec.Offset, cells[0], cells[1], price))
			}
			if want := []string{"0 1 Zoë 19.5", `1 2 a"b 7`}; !slices.Equal(got, want) {
				t.Errorf("%q with %q gives %q, want %q", c.text, format, got, want)
			}
			r.close()
		}
	}
}

func TestCleanCSVIsNotTakenForAnotherDialect(t *testing.T) {
	for _, text := range []string{
		"agent\nMozilla (a; b)\nOpera (c; d)\n",
		"id,tags\n1,a|b|c\n2,d|e|f\n",
		",name\nx,Ann\ny,Bob\n",
		"country,2019,2020\nChad,1,2\n",
		"a,b\nx,y,\nz,w,\n",
		"a,b\n1, x\n2, y\n",
		"a,b\n1,x\ry\n2,z\n",
		"a,b,,\n1,2,,\n",
		"name,\nAl,x\nBo,y\nCy,z\n",
		"name,\n\nAl,x\nBo,y\n",
		"name,\nAl,x\nbad\nBo,y\nCy,z\n",
		",0,1\nx,a,b\ny,c,d\n",
		"full name\nSmith; John\nDoe; Jane\n",
		"id,a|b|c\n1,x|y|z\n",
		"id,v\n1,1.250\n2,2.125\n3,\"3,5\"\n",
	} {
		if d, err := dialectOf(text, emitter.Content{}); err != nil || d != (dialect{syntax: csvRows}) {
			t.Errorf("%q is detected as %q, %v", text, d.format(), err)
		}
	}
}

func dialectOf(text string, want emitter.Content) (dialect, error) {
	found, err := detectCSV([]byte(text), true, clues{Content: want})
	return found.dialect(clues{Content: want}), err
}

func TestColumnsOfThePipelineDecideTheDialect(t *testing.T) {
	for _, c := range []struct{ text, names, want string }{
		{"Author,Ann\nTeam,Sales\nName,Qty\nnut,3\n", "qty", "header_line: 3"},
		{"Report,Sales\nCreated,Monday\n\nname,city\nAl,x\nBo,y\n", "city", "header_line: 4"},
		{"City,Bern\nname,city\nAl,x\n", "city,name,typo", "header_line: 2"},
		{"Sales\ncity,sales\nBern,3\n", "sales", "header_line: 2"},
		{"People\nname;city\nAl;x\n", "city", `separator: ";", header_line: 2`},
		{"name,\nAl,x\nname,y\n", "name", ""},
		{"full name\nSmith; John\nDoe; Jane\n", "full_name", ""},
		{"k,v \nb ,1 \n", "k", ""},
		{"v,k \n1,b \n", "k ", ""},
		{"k, v\nb , 1\n", "k", ""},
		{"k, v\nb, 1\n", "k,v", "spaces: trim"},
		{"k, v\nb, \"1\"\n", "k", "spaces: trim"},
		{"k, v, n\na, x, 1\nb,\"y\", 2\n", "k,v", "spaces: trim"},
		{"\"k\",\"v\"\nb, x\n", "K", ""},
	} {
		names := strings.Split(c.names, ",")
		for _, want := range []emitter.Content{{Columns: names}, {Used: names}} {
			if d, err := dialectOf(c.text, want); err != nil || d.format().String() != c.want {
				t.Errorf("%q with %+v is detected as %q, %v; want %q", c.text, want, d.format(), err, c.want)
			}
		}
	}
}

func TestUnreadableFilesNameTheRemedy(t *testing.T) {
	for text, want := range map[string][]string{
		"a;b|c\n1;2|3\n":                    {"f line 1", "ambiguous", "set separator"},
		"Title\na,b\nx,y\nz,w\n":            {"f line 2", "ambiguous", "header_line: 2"},
		inUTF16("a,b\n1,2\n", false):        {"not UTF-8", "encoding: utf-16le"},
		inUTF16("a,b\n1,2\n", true):         {"not UTF-8", "name its encoding"},
		"PK\x03\x04rest":                    {"Excel", "save"},
		inUTF16("\ufeffa\n1", false) + "x":  {"middle of a character"},
		strings.Repeat("a,", 1<<16) + "a\n": {"f line 1", "65536 columns"},
	} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "f"), text)
		r := mustBegin(t, open(t, dir, emitter.CSV, "f"), nil)
		if _, err := r.em.Ends(t.Context()); err != nil {
			wantError(t, err, batch.CodeConfiguration, want...)
		} else {
			r.until("error", func() bool { return r.em.Err() != nil })
			wantError(t, r.em.Err(), batch.CodeOf(r.em.Err()), want...)
		}
		r.close()
	}
}

func TestJSONLayouts(t *testing.T) {
	for text, want := range map[string][]string{
		"\n{\"a\":1}\n \r\n{}\n\n":              {`{"a":1}`, `{}`},
		"{\"a\":1}\r{}\r":                       {`{"a":1}`, `{}`},
		`[{"a":"]"},{}]`:                        {`{"a":"]"}`, `{}`},
		"\ufeff[\n {\n  \"a\": 1\n },\n 2\n]\n": {"{\n  \"a\": 1\n }", "2"},
		"[]":                                    nil,
		"[1,2]\n[3]\n":                          {"[1,2]", "[3]"},
		"{\n\"a\": [\n{}\n]\n}\n{}{}":           {"{\n\"a\": [\n{}\n]\n}", "{}", "{}"},
		"{\"a\":\"cut\n{\"b\":1}\n":             {`{"a":"cut`, `{"b":1}`},
		"{\n \"a\": 1\n}\n{\n \"a\": 2,\n{}\n":  {"{\n \"a\": 1\n}", "{\n \"a\": 2,", "{}"},
	} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "f"), text)
		r := mustBegin(t, openSource(t, dir, jsonFiles("f"), emitter.Lines), nil)
		if _, got := r.drain(); !slices.Equal(values(got), want) || r.em.Err() != nil {
			t.Errorf("%q gives %q, %v; want %q", text, values(got), r.em.Err(), want)
		}
		r.close()
	}
}

func TestJSONArrayResumesAndMustBeClosed(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "f"), `[{"a":1}]`)
	r := mustBegin(t, openSource(t, dir, jsonFiles("f"), emitter.Lines), nil)
	r.expect(`{"a":1}`)
	r.close()
	put(t, filepath.Join(dir, "f"), "[{\"a\":1},\n{\"a\":2},\n{\"a\"")
	r = mustBegin(t, openSource(t, dir, jsonFiles("f"), emitter.Lines), r.at)
	defer r.close()
	if _, got := r.drain(); !slices.Equal(values(got), []string{`{"a":2}`}) {
		t.Errorf("records %q", values(got))
	}
	wantError(t, r.em.Err(), batch.CodeFileDamaged, "line 3", "array is closed")
}

func TestPlainLinesDetectNothing(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "f"), "\xff\xfea\rb\n\n")
	r := mustBegin(t, open(t, dir, emitter.Lines, "f"), nil)
	defer r.close()
	r.expect("\xff\xfea\rb", "")
}

func TestRecordedDialectOutlastsTheSample(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "f")
	put(t, path, "a, b\n1, x\n")
	r := mustBegin(t, open(t, dir, emitter.CSV, "f"), nil)
	ranges := r.expect("1, x")
	r.close()
	appendFile(t, path, "2,y\n") // detection would not trim now

	committed, uncommitted := open(t, dir, emitter.CSV, "f"), open(t, dir, emitter.CSV, "f")
	uncommitted.Recorded(ranges)
	for em, saved := range map[*Emitter]batch.Position{committed: r.at[part("f")], uncommitted: {Partition: part("f")}} {
		r := mustBegin(t, em, map[batch.Partition]batch.Position{part("f"): saved})
		r.at[part("f")] = ranges[0].Position()
		for _, rg := range append(r.expect("2,y"), ranges...) {
			if !csvscan.DialectOf(&r.records(rg)[0]).Trim {
				t.Errorf("%v is read in another dialect", rg)
			}
		}
		r.close()
	}
}

func TestSettingAppliesToAFileThatWasPartlyRead(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "f")
	put(t, path, "a,b\n1,x\n")
	r := mustBegin(t, open(t, dir, emitter.CSV, "f"), nil)
	r.expect("1,x")
	r.close()
	appendFile(t, path, "2,Zo\xeb \x80\n")
	r = mustBegin(t, openSource(t, dir, Paths("f").WithFormat(Format{Encoding: "windows-1252"}), emitter.CSV), r.at)
	r.expect("2,Zoë €")
	r.close()
	appendFile(t, path, "3,\xe9\n")
	r = mustBegin(t, openSource(t, dir, Paths("f").WithFormat(Format{HeaderLine: 2}), emitter.CSV), r.at)
	r.expect("3,é") // the new setting would renumber the records
	r.close()
}

func TestPositionOfTheFirstReleaseKeepsItsOffsets(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "f")
	put(t, path, "{}\n\n")
	r := mustBegin(t, open(t, dir, emitter.Lines, "f"), nil) // as that release read JSON
	old := r.expect("{}", "")
	r.close()
	appendFile(t, path, " \n[1]\n")
	r = mustBegin(t, openSource(t, dir, jsonFiles("f"), emitter.Lines), maps.Clone(r.at))
	defer r.close()
	ranges, got := r.drain()
	if len(got) != 1 || got[0].Offset != 3 || len(r.records(ranges[len(ranges)-1])) != 1 {
		t.Errorf("records %v", got)
	}
	if got := values(r.records(old[0])); !slices.Equal(got, []string{"{}", ""}) {
		t.Errorf("the old range now has %q", got)
	}
}

func TestOpenQuoteCostsOneLine(t *testing.T) {
	for text, want := range map[string][]string{
		"a,b\n1,\"x\n2,y\n3,z":              {`1,"x`, "2,y", "3,z"},
		"a,b\n1,\"x\n2,y\n3,\"z\"\n":        {`1,"x`, "2,y", `3,"z"`},
		"a,t,u\n1,\"x,u\n2,y,v\n4,y,12\"\n": {`1,"x,u`, "2,y,v", `4,y,12"`},
		"a,t,u\n1,\"x,u\n2,y,v\n4,y,12\"":   {`1,"x,u`, "2,y,v", `4,y,12"`},
		"a,t,u\n1,\"x\n2,y,v\nz\",u\n":      {"1,\"x\n2,y,v\nz\",u"},
		"a,b\n1,\"x\n2,y\"":                 {"1,\"x\n2,y\""},
	} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "f"), text)
		r := mustBegin(t, open(t, dir, emitter.CSV, "f"), nil)
		if _, got := r.drain(); !slices.Equal(values(got), want) {
			t.Errorf("%q gives %q, want %q", text, values(got), want)
		}
		r.close()
	}
}

func TestOpenQuoteInALiveFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "f")
	put(t, path, "a,b\n0,w\n1,\"x\n2,y\n")
	r := mustBegin(t, open(t, dir, emitter.CSV, "f"), nil)
	defer r.close()
	ranges := r.expect("0,w", `1,"x`, "2,y")

	// This closes the quote after all. The recorded ranges keep their records.
	appendFile(t, path, "3,5\"\n")
	ranges = append(ranges, r.expect(`3,5"`)...)
	again := mustBegin(t, open(t, dir, emitter.CSV, "f"), nil)
	defer again.close()
	var got []string
	for _, rg := range ranges {
		got = append(got, values(again.records(rg))...)
	}
	if want := []string{"0,w", `1,"x`, "2,y", `3,5"`}; !slices.Equal(got, want) {
		t.Errorf("read again: %q, want %q", got, want)
	}

	// What follows this quote looks like more of its text, so the file waits, visibly.
	appendFile(t, path, "4,\"first line\nsecond line\n")
	r.until("stall", func() bool { return r.em.Status()[0].Err != nil })
	if st := r.em.Status()[0]; st.AtEnd || st.End != 5 || !strings.Contains(st.Err.Error(), "f line 6") {
		t.Errorf("status %+v", st)
	}
	appendFile(t, path, "\"\n")
	r.expect("4,\"first line\nsecond line\n\"")
	if err := r.em.Status()[0].Err; err != nil {
		t.Error(err)
	}
}

func TestLocateFindsTheLine(t *testing.T) {
	for _, end := range []string{"\n", "\r\n", "\r"} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "f"), strings.ReplaceAll("# Title\na,b,c\n1,\"x\ny\",2\n\n3,z,4\n", "\n", end))
		r := mustBegin(t, open(t, dir, emitter.CSV, "f"), nil)
		ranges, _ := r.drain()
		if name, line := r.em.Locate(t.Context(), ranges[len(ranges)-1], 1); name != "f" || line != 6 {
			t.Errorf("%q: %s line %d", end, name, line)
		}
		r.close()
	}
}

func TestRecordsLongerThanABlockStayWhole(t *testing.T) {
	dir := t.TempDir()
	want := []string{strings.Repeat("a", 300), strings.Repeat("b", 400), strings.Repeat("c", 700), "d"}
	put(t, filepath.Join(dir, "f"), strings.Join(want, "\n")+"\n")
	r := mustBegin(t, open(t, dir, emitter.Lines, "f"), nil)
	defer r.close()
	r.expect(want...)
}

func TestContainerSuppliesTheRecords(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "f"), "schema|a\nb||c")
	s := Paths("f").WithContainer(func(r io.ReaderAt, size int64) ([]string, func() ([]byte, error), error) {
		data, err := io.ReadAll(io.NewSectionReader(r, 0, size))
		parts := bytes.Split(data, []byte("|"))
		return []string{string(parts[0])}, func() ([]byte, error) {
			parts = parts[1:]
			if len(parts) == 0 {
				return nil, io.EOF
			}
			return parts[0], nil
		}, err
	})
	r := mustBegin(t, openSource(t, dir, s, emitter.Lines), nil)
	r.want(part("f"), "a\nb")
	r.close()
	r = mustBegin(t, openSource(t, dir, s, emitter.Lines), r.at)
	defer r.close()
	if texts, fields := r.batchOf(part("f"), emitter.Limit{}); !slices.Equal(texts, []string{"", "c"}) || !slices.Equal(fields, []string{"schema"}) {
		t.Errorf("%q of %q", texts, fields)
	}
}

func TestFirstRowIsNotTakenForAHeaderSilently(t *testing.T) {
	const refused, assumed, certain = "refused", "assumed", "certain"
	for text, want := range map[string]string{
		"1,Oslo,19.5\n2,Bern,7\n":           refused,
		"Oslo,2026-01-31\n":                 assumed,
		"region,1,2,3\nnorth,5,6,7\n":       assumed,
		"1e-05,a\n0.5,b\n":                  assumed,
		"7\n8\n":                            refused,
		"Oslo,Norway\nBern,Switzerland\n":   assumed,
		"n/a,5\n1,6\n":                      assumed,
		"country,2019,2020\nChad,1,2\n":     assumed,
		",0,1\n0,5,6\n":                     assumed,
		"id,city\n1,Oslo\n":                 certain,
		"city,2026-01-31\nOslo,5\nBern,6\n": certain,
	} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "f"), text)
		verdict := func(s Source) string {
			samples, _ := s.Samples(dir, emitter.CSV)
			if err := samples[0].Err; err != nil && strings.Contains(batch.RemedyOf(err), "setting columns") {
				return refused
			}
			return map[bool]string{true: assumed, false: certain}[samples[0].AssumedHeader]
		}
		if got := verdict(Paths("f")); got != want {
			t.Errorf("the header of %q is %s, want %s", text, got, want)
		}
		if got := verdict(Paths("f").WithFormat(Format{HeaderLine: 1})); got != certain {
			t.Errorf("with header_line, the header of %q is %s", text, got)
		}
	}

	dir := t.TempDir()
	put(t, filepath.Join(dir, "f"), "Oslo,Norway\nBern,Switzerland\n")
	for rows, s := range map[int]Source{1: Paths("f"), 2: Paths("f").WithColumns("city", "country")} {
		var log strings.Builder
		em := openSource(t, dir, s, emitter.CSV)
		em.log = hclog.New(&hclog.LoggerOptions{Output: &log})
		r := mustBegin(t, em, nil)
		_, records := r.drain()
		r.close()
		if len(records) != rows || strings.Contains(log.String(), "taken for its header") != (rows == 1) {
			t.Errorf("%d records, want %d; the log says %q", len(records), rows, &log)
		}
	}
}
