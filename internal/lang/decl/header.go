package decl

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// fileInput is a source or a static table that reads CSV or JSON files.
type fileInput struct {
	what     string // for messages
	settings *setting.Node
	decode   *Decode
	key      *setting.Node // the key setting of a static table
	header   *[]string     // receives the columns
	used     []string      // the fields that steps and sinks name
}

// ColumnSpelling says how to treat the columns that a pipeline file spells in another case or spacing than their header
// line.
type ColumnSpelling struct {
	AsPipeline bool // they take the pipeline's spelling
	Differs    bool // there is such a column
}

// readHeaders samples the files of sources and static tables. A misspelt column is then an error in the pipeline file
// and not of its run, and the notes say what was detected. A file that cannot be read now is left to the run.
// src is the pipeline file.
func (d *Declaration) readHeaders(dir string, src []byte, spelling *ColumnSpelling) {
	var inputs []fileInput
	for _, s := range d.Sources {
		in := fileInput{phrase.Source(s.Name).Spell(d.speller), s.Settings, &s.Decode, nil, &s.Header, s.Named}
		switch {
		case s.connector == "file":
			inputs = append(inputs, in)
		case s.TakesPosts(), s.connector == "iceberg":
			s.Decode.content = in.content()
			s.Decode.optional = s.Settings.Get("optional_columns").Texts()
		}
	}
	for _, s := range d.Statics {
		inputs = append(inputs, fileInput{"state " + s.Name, s.file, &s.Decode, s.Key, &s.Header, s.Named})
	}
	var words []string
	for _, in := range inputs {
		if in.decode.Kind != "csv" && !in.holdsJSON() {
			continue
		}
		in.decode.content = in.content()
		in.decode.optional = in.settings.Get("optional_columns").Texts()
		samples := d.sample(in, dir)
		if in.decode.Kind != "csv" {
			continue
		}
		*in.header = d.headerOf(in, samples)
		if words == nil {
			words = wordsOf(src)
		}
		if renamed := spellAs(*in.header, words); !slices.Equal(renamed, *in.header) {
			spelling.Differs = true
			if spelling.AsPipeline {
				*in.header = renamed
			}
		}
	}
}

// holdsJSON reports whether the files are detected and split as JSON. Without the setting layout, a file of change events
// has a record for each line, also for a blank one.
func (in fileInput) holdsJSON() bool {
	return in.decode.Kind == "json" || in.decode.Kind == "debezium" && in.settings.Has("layout")
}

// content returns what the pipeline declares about the records.
func (in fileInput) content() emitter.Content {
	if in.holdsJSON() {
		return emitter.Content{JSON: true}
	}
	c := emitter.Content{Nulls: in.decode.NullRule == catalog.NullsUnquoted, NullRows: in.decode.hasNullRows}
	optional := in.settings.Get("optional_columns").Texts()
	for _, t := range in.decode.Types {
		name := catalog.DataName(t.Name)
		if !slices.Contains(optional, name) {
			c.Columns = append(c.Columns, name)
		}
		if t.Kind == vec.Int || t.Kind == vec.Float || t.Kind == vec.Decimal {
			c.Numbers = append(c.Numbers, name)
		}
	}
	if in.key != nil && !slices.Contains(c.Columns, in.key.Text) {
		c.Columns = append(c.Columns, in.key.Text)
	}
	for _, name := range in.used {
		if column := catalog.DataName(name); !catalog.IsProperty(name) && !slices.Contains(optional, column) {
			c.Used = append(c.Used, column)
		}
	}
	slices.Sort(c.Used)
	c.Used = slices.Compact(c.Used)
	return c
}

// expecting passes the declared content to a source that detects the format of its input, and returns the resulting
// source. It returns any other source unchanged.
func (d *Decode) expecting(src emitter.Source) emitter.Source {
	if s, ok := d.withContainer(src).(emitter.Detecting); ok {
		content := d.content
		content.Declared = d.declaredColumns()
		return s.Expect(content)
	}
	return src
}

// declaredColumns returns emitter.Content.Declared. Only a table in SQL has no other columns than those that it declares.
func (d *Decode) declaredColumns() []string {
	if !d.InSQL || d.Schema == nil || d.Schema.avro != nil {
		return nil
	}
	columns := []string{}
	for _, t := range d.Types {
		columns = append(columns, catalog.DataName(t.Name))
	}
	return columns
}

// sample returns the samples of the files that can be read, and notes what was found in them.
func (d *Declaration) sample(in fileInput, dir string) []file.Sample {
	src, err := connectors.NewFileSource(in.settings.ConnectorValue("file"))
	if err != nil {
		return nil // reported when the source is constructed
	}
	framing := emitter.Lines
	if in.decode.Kind == "csv" {
		framing = emitter.CSV
	}
	samples, _ := src.Expect(in.decode.content).(file.Source).Samples(dir, framing) // the run reports a bad pattern
	samples = d.withoutOwnOutput(samples, dir)
	var formats []string
	files := map[string][]string{}
	for _, s := range samples {
		found := "read as " + s.String()
		switch {
		case batch.CodeOf(s.Err) == batch.CodeFileMissing:
			continue
		case s.Err != nil:
			found = fmt.Sprintf("can't be read yet: %v", cmp.Or(errors.Unwrap(s.Err), s.Err))
		case s.OtherHeaderLine > 0:
			found += d.speller.Sprintf("; if line %d is the header, %s",
				s.OtherHeaderLine, phrase.Set(phrase.Option("header_line", strconv.Itoa(s.OtherHeaderLine))))
		case s.AssumedHeader:
			found += fmt.Sprintf("; line %d is taken for the header, so set columns if it is a row, or else header_line", max(s.Format.HeaderLine, 1))
		case s.Format == file.Format{}:
			continue
		}
		if files[found] == nil {
			formats = append(formats, found)
		}
		files[found] = append(files[found], s.Name)
	}
	const mostNotes = 10
	for _, found := range formats[:min(len(formats), mostNotes)] {
		which := csvscan.List(files[found][:1])
		if n := len(files[found]) - 1; n > 0 {
			which += fmt.Sprintf(" and %d more", n)
		}
		d.Notes = append(d.Notes, fmt.Sprintf("%s: %s: %s", in.what, which, found))
	}
	return slices.DeleteFunc(samples, func(s file.Sample) bool { return s.Columns == nil })
}

// ReadsFiles reports whether a source reads files, by their paths or as an Iceberg table.
func (s *Source) ReadsFiles() bool { return s.connector == "file" || s.connector == "iceberg" }

// TakesPosts reports whether clients post the source's records.
func (s *Source) TakesPosts() bool { return s.connector == "http" }

// ReadsTopics reports whether the source reads from Kafka.
func (s *Source) ReadsTopics() bool { return s.connector == "kafka" }

// Partitioned reports whether a source can take columns from the directories of its files.
func (s *Source) Partitioned() bool {
	return s.connector == "file" && slices.Contains([]string{"json", "csv", "avro", "parquet"}, s.Decode.Kind)
}

// withPartitionColumns returns the columns of a CSV file, followed by the declared ones that only its path has.
func (in fileInput) withPartitionColumns(s file.Sample) []string {
	columns, inPath := slices.Clip(s.Columns), hive.ColumnsOf(s.Name)
	for _, name := range in.decode.content.Columns {
		if inPath.Has(name) && csvscan.NewHeader(s.Columns).Find(name) == csvscan.Missing {
			columns = append(columns, name)
		}
	}
	return columns
}

// headerOf returns the columns that all files have, and the declared and optional ones that any has. It returns nil if
// there is no file yet. A declared column that only some files have is left to the run, which names the file.
func (d *Declaration) headerOf(in fileInput, samples []file.Sample) []string {
	if len(samples) == 0 {
		d.Notes = append(d.Notes, in.what+": no file could be looked at: its columns are checked when it runs")
		return nil
	}
	var all, last []string
	files := map[string]int{} // by folded name: how many of the distinct headers have it
	headers := 0
	for _, s := range samples {
		s.Columns = in.withPartitionColumns(s)
		if slices.Equal(s.Columns, last) {
			continue
		}
		last = s.Columns
		headers++
		here := map[string]bool{}
		for _, name := range s.Columns {
			folded := csvscan.Fold(name)
			if files[folded] == 0 || headers == 1 {
				all = append(all, name)
			}
			if !here[folded] {
				here[folded] = true
				files[folded]++
			}
		}
	}
	declared := slices.Concat(in.decode.content.Columns, in.decode.optional)
	index := csvscan.NewHeader(all)
	exact := map[int]bool{}
	for _, name := range declared {
		if i := index.Find(name); i >= 0 && !exact[i] {
			exact[i], all[i] = all[i] == name, name
		} else if i == csvscan.Missing && slices.Contains(in.decode.optional, name) {
			all = append(all, name)
		}
	}
	header, partial := []string{}, []string(nil)
	for _, name := range all {
		trimmed := strings.TrimSpace(name)
		switch {
		case slices.Contains(declared, name):
			header = append(header, name)
		case files[csvscan.Fold(name)] < headers:
			partial = append(partial, trimmed)
		case index.Find(trimmed) == index.Find(name):
			header = append(header, trimmed)
		default:
			header = append(header, name) // another column has the trimmed name
		}
	}
	// An unnamed column at the end is usually a separator that ends each line. The run stops if a sink would lose its values.
	if i := slices.Index(header, ""); i >= 0 && i < len(header)-1 && len(header) == len(all) {
		d.Notes = append(d.Notes, d.speller.Sprintf("%s: column %d has no name; to read it, %s as %s",
			in.what, i+1, phrase.ByLanguage{YAML: "declare it under types", SQL: "declare it"}, csvscan.Name("", i)))
	}
	partial = slices.DeleteFunc(partial, func(name string) bool { return name == "" })
	if len(partial) > 0 {
		d.Notes = append(d.Notes, d.speller.Sprintf("%s: only some files have the columns %s; to read them, list them %s",
			in.what, csvscan.List(partial), phrase.Under(phrase.Option("optional_columns"))))
	}
	return header
}

var word = regexp.MustCompile(`[\pL_][\pL\pN_]*`)

// wordsOf returns the distinct words of a pipeline file, without those of comment lines.
func wordsOf(src []byte) (words []string) {
	for line := range strings.Lines(string(src)) {
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			words = append(words, word.FindAllString(line, -1)...)
		}
	}
	slices.Sort(words)
	return slices.Compact(words)
}

// spellAs returns the columns, each renamed to the word that differs from it only in case or spacing, unless a word
// has its exact name.
func spellAs(columns, words []string) []string {
	index, renamed := csvscan.NewHeader(columns), slices.Clone(columns)
	for _, w := range words {
		if i := index.Find(w); i >= 0 {
			if _, exact := slices.BinarySearch(words, columns[i]); !exact {
				renamed[i] = w
			}
		}
	}
	return renamed
}
