package starter

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/compile/catalog"
)

const (
	// State is the name of the state that the pipeline keeps.
	State = "totals"

	maxFields  = 500 // the most fields that the file lists
	maxName    = 200 // bytes of a listed field's name; a pipeline file limits the length of its keys
	maxGroups  = 50  // distinct values of a field that the pipeline groups by
	maxExample = 40  // characters
)

// Pipeline describes the file to write.
type Pipeline struct {
	Name      string
	File      string // the pipeline file, for the commands in its comments
	Table     string // what the data is called: the stem of its file, its topic, or its table in a database
	Records   int    // how many were sampled
	Connector Setting
	Decode    Setting
	Found     string // what else was detected, and needs no setting
	// SkipsTombstones says that some records have no value.
	SkipsTombstones bool
	Fields          []*Field

	AssumedHeader bool // the header of CSV looks like its rows

	FromSchema bool // the types of the fields come from a schema, not from the sample

	Changes *Changes // nil unless the records are change events
	Notes   []string // what the user should know or check, in sentences that suit both languages
}

var (
	identifier = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_]*$`)
	// notAQuantity matches the names of numbers whose sum means nothing.
	notAQuantity = regexp.MustCompile(`(?i:(^|[_. -])(id|column_\d+|no|nr|code|zip|year|month|day|hour|minute|time|status|lat|lon|lng)$)|[a-z]I[dD]$`)
	// reserved are the names that YAML or an expression takes for something other than a field, and those of the results.
	reserved = strings.Fields("and or not in nil null true false matches contains startswith endswith let if else " +
		"records total window_start window_end")
)

func isPlain(name string) bool {
	return identifier.MatchString(name) && !slices.Contains(reserved, strings.ToLower(name))
}

// reference returns the name by which a pipeline file refers to the field.
func (f *Field) reference() string {
	if catalog.IsProperty(f.Name) {
		return catalog.DataPrefix + f.Name
	}
	return f.Name
}

func (f *Field) key() string {
	if isPlain(f.Name) {
		return f.Name
	}
	return strconv.Quote(f.reference())
}

func (f *Field) expression() string {
	if !slices.ContainsFunc(strings.Split(f.Name, "."), func(part string) bool { return !isPlain(part) }) {
		return f.Name
	}
	return "$env[" + strconv.Quote(f.reference()) + "]"
}

func (f *Field) declaration() string {
	line := f.key() + ": " + f.Type
	switch {
	case f.Type == "":
		line = "# " + f.key()
	case f.Layout != "":
		line = fmt.Sprintf("%s: {type: timestamp, layout: %q}", f.key(), f.Layout)
	}
	return fmt.Sprintf("%-28s # %s", line, f.comment(f.Note.yaml))
}

// comment returns the field's example and a note, on one line.
func (f *Field) comment(note string) string {
	var comment []string
	if example := []rune(f.Example); len(example) > 0 {
		if len(example) > maxExample {
			example = append(example[:maxExample], '…')
		}
		quoted := strconv.Quote(string(example))
		comment = append(comment, "such as "+strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`))
	}
	if note != "" {
		comment = append(comment, note)
	}
	return strings.Join(comment, "; ")
}

// first returns the first field that fits, or nil.
func (p *Pipeline) first(fits func(f *Field) bool) *Field {
	for _, f := range p.listed() {
		if fits(f) {
			return f
		}
	}
	return nil
}

// isHidden reports whether an expression could take f for a member of another field, as with the columns a.b and a.
func (p *Pipeline) isHidden(f *Field) bool {
	return slices.ContainsFunc(p.Fields, func(outer *Field) bool { return strings.HasPrefix(f.Name, outer.Name+".") })
}

// listed returns the fields that the file names. The others are still read, without a declared type.
func (p *Pipeline) listed() []*Field {
	fields := slices.DeleteFunc(slices.Clone(p.Fields), func(f *Field) bool { return len(f.Name) > maxName })
	return fields[:min(len(fields), maxFields)]
}

var notInTableName = regexp.MustCompile(`[^\pL\pN]+`)

// tableName returns a name in lower case that resembles p.Table, and differs from the other names of the file.
func (p *Pipeline) tableName() string {
	const maxLength = 48
	name := strings.ToLower(notInTableName.ReplaceAllString(p.Table, "_"))
	name = strings.Trim(strings.ToValidUTF8(name[:min(len(name), maxLength)], ""), "_")
	switch first, _ := utf8.DecodeRuneInString(name); {
	case name == "":
		return "input"
	case unicode.IsDigit(first):
		return "input_" + name
	case name == State || name == "hourly":
		return name + "_input"
	}
	return name
}

// stateName is tableName for the state that follows change events in YAML.
func (p *Pipeline) stateName() string {
	if name := p.tableName(); isPlain(name) && name != "input" {
		return name
	}
	return "rows"
}

// followsTable reports whether the file in YAML has that state, which needs a key.
func (p *Pipeline) followsTable() bool { return p.Changes != nil && p.Changes.Key != nil }

// text accumulates the lines of a file.
type text struct{ strings.Builder }

func (t *text) line(format string, args ...any) { fmt.Fprintf(t, format+"\n", args...) }

// notes writes each note as a comment, whose lines begin with a prefix.
func (t *text) notes(prefix string, notes []string) {
	const width = 120
	for _, note := range notes {
		line := prefix
		for word := range strings.FieldsSeq(safetext.EscapeLine(note)) {
			if line != prefix && len(line)+len(word) > width {
				t.line("%s", strings.TrimRight(line, " "))
				line = prefix
			}
			line += word + " "
		}
		t.line("%s", strings.TrimRight(line, " "))
	}
}

// Text returns the pipeline file in YAML. It runs as it is, and its comments show the next steps.
func (p *Pipeline) Text() []byte {
	t := new(text)
	t.line("# Written by tridentd init. To try it:")
	for _, command := range p.Commands() {
		t.line("#   %s", command)
	}
	t.line("pipeline: %s\n", p.Name)
	t.line("# A record that does not fit stops the run. With skip, it is kept in the state _rejected instead.")
	t.line("on_bad_record: stop\n")
	t.line("# Sinks write a decimal as a number in JSON. The default is a string.")
	t.line("json_decimals: number\n")
	clock := p.first(func(f *Field) bool { return strings.HasPrefix(f.Type, "timestamp") })
	if p.Changes != nil { // windows need rows that never change
		clock = nil
	}
	p.source(t, clock)
	p.state(t)
	p.streams(t, clock)
	return []byte(t.String())
}

// Commands returns the commands that run the pipeline and show its result.
func (p *Pipeline) Commands() []string {
	file := argument(p.File)
	return []string{"tridentd run " + file + " --until caught-up", "tridentd query " + file + " " + State}
}

// argument returns the name of a file for a command line.
func argument(file string) string {
	if strings.ContainsFunc(file, func(r rune) bool { return r <= ' ' }) {
		return strconv.Quote(file)
	}
	return file
}

func (p *Pipeline) source(t *text, clock *Field) {
	t.line("sources:\n  input:\n    %s", p.Connector.yaml())
	if p.Found != "" {
		t.line("    # Detected, so it needs no setting: %s", p.Found)
	}
	if p.AssumedHeader {
		t.line("    # The first row is taken for the header. If it is data, set columns: [...] under file, and rename the fields.")
	}
	t.notes("    # ", p.Notes)
	switch {
	case p.Decode.Below == nil:
		t.line("    decode: %s", p.Decode.Name)
	case p.Decode.Name == "csv": // with null_values
		t.line("    decode: {%s} # in every column", p.Decode.yaml())
	default:
		t.line("    decode: {%s}", p.Decode.yaml())
	}
	if p.SkipsTombstones {
		t.line("    tombstones: skip # some records have no value")
	}
	if len(p.Fields) > 0 {
		t.line("    # The types %s. Every record is checked against them.", p.origin())
		if p.Changes != nil || p.first(func(f *Field) bool { return f.Type != "" }) != nil {
			t.line("    types:")
		}
	}
	for _, f := range p.listed() {
		if f.Type == "" && p.Changes != nil && f.Note.yaml != infiniteList { // a table stores only the fields that are declared
			f = &Field{Name: f.Name, Type: "any", Example: f.Example, Note: f.Note}
		}
		t.line("      %s", f.declaration())
	}
	if more := len(p.Fields) - len(p.listed()); more > 0 {
		t.line("      # and %s more", phrase.Int(int64(more)))
	}
	if clock != nil {
		t.line("    # Windows need event time. lateness is how far out of order records may arrive.")
		t.line("    # time: {field: %s, lateness: 1m}", clock.key())
	}
}

// state writes the table that follows change events.
func (p *Pipeline) state(t *text) {
	if !p.followsTable() {
		return
	}
	var key []string
	for _, name := range p.Changes.Key {
		key = append(key, strconv.Quote(Literal((&Field{Name: name}).expression())))
	}
	t.line("\nstates:\n  # The current rows of the database's table.")
	t.line("  %s: {latest: {from: input, key: [%s]}}", p.stateName(), strings.Join(key, ", "))
}

// origin completes the sentence "The types".
func (p *Pipeline) origin() string {
	if p.FromSchema {
		return "come from the schema"
	}
	return "fit the " + phrase.Records(int64(p.Records)) + " sampled"
}

// group returns the field to group by, or nil.
func (p *Pipeline) group() *Field {
	return p.first(func(f *Field) bool {
		return f.Type == "string" && cmp.Or(f.SQLType, "text") == "text" && f.Note == (note{}) &&
			isPlain(f.Name) && f.distinct < len(f.values) && f.distinct <= maxGroups
	})
}

// quantity returns the field to sum, or nil.
func (p *Pipeline) quantity() *Field {
	of := func(types ...string) *Field {
		return p.first(func(f *Field) bool {
			return slices.Contains(types, f.Type) && !notAQuantity.MatchString(f.Name) && !p.isHidden(f) && p.isSummable(f)
		})
	}
	return cmp.Or(of("decimal", "float"), of("int"))
}

// isSummable reports whether a number is not a key, and is a number in SQL too.
func (p *Pipeline) isSummable(f *Field) bool {
	isKey := p.Changes != nil && slices.Contains(p.Changes.Key, f.Name)
	isTime := strings.HasPrefix(f.SQLType, "time") || f.SQLType == "date" || f.SQLType == "interval"
	return !isKey && !isTime && (f.Note.sql == "" || f.Note.sql == noValue)
}

func (p *Pipeline) streams(t *text, clock *Field) {
	from := "input"
	if p.followsTable() {
		from = p.stateName()
	}
	t.line("\nstreams:\n  # A stream that ends in aggregate keeps a state of its name.\n  %s:\n    from: %s\n    steps:", State, from)
	if p.Changes != nil && !p.followsTable() { // a sum over events would count a row once for each change
		t.line("      - group_by: [%s]\n      - aggregate: {records: count()}", catalog.OpField)
		return
	}
	if group := p.group(); group != nil {
		t.line("      - group_by: [%s]", group.Name)
	}
	t.line("      - aggregate:\n          records: count()")
	if f := p.quantity(); f != nil {
		sum := "sum(" + f.expression() + ")"
		if f.expression() != f.Name {
			sum = strconv.Quote(Literal(sum))
		}
		t.line("          total: %s", sum)
	}
	if clock == nil {
		return
	}
	t.line("\n  # For a row per hour in files, uncomment time above and the rest, and run with --drain.")
	t.line("  # hourly:\n  #   from: input\n  #   steps:\n  #     - window: {tumbling: 1h}\n  #     - aggregate: {records: count()}")
	t.line("\n# sinks:\n#   out: {from: hourly, file: {dir: out}}")
}
