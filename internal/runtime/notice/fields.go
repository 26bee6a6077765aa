package notice

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/plan"
)

const (
	// maxWatched is the number of records after which a field that none of them has counts as absent. It bounds the
	// cost of watching.
	maxWatched = 100_000
	// liveWait is how long a continuous run waits after its first record before it reports absent fields.
	liveWait = 10 * time.Second
)

// watch compares the fields that a pipeline reads with those that its first records have. Once it has found them all,
// which the first record usually settles, it only looks for fields that vanish.
type watch struct {
	subject string
	hidden  map[string]plan.HiddenField
	bounded bool
	anyCase bool
	byWords bool // see plan.Fields.ByWords
	inSQL   bool
	missing func(header, columns []string) map[string]string // nil for JSON
	schema  func(*batch.Record) []string                     // see plan.Fields.Header
	// defaulted is plan.Fields.Defaulted.
	defaulted []string
	// The watch for the records' keys; nil unless fields are read from them.
	ofKey *watch
	keys  *schemaid.Keys // set if this is the watch of the keys; guarded by mu
	warn  func(plan.Warning)
	done  atomic.Bool

	mu      sync.Mutex // guards the fields below
	begun   bool
	unseen  []string
	records int64
	first   []byte // the first object, whose names a warning suggests
	timer   *time.Timer

	header  []string          // the schema that was checked last
	similar map[string]string // by unseen field, the name that it suggests

	usual  []usualField
	topic  string   // of the chunk in which they are looked for
	latest struct { // see missingFromSchema
		header  []string
		missing map[string]string
	}
}

func newWatch(subject string, f plan.Fields, bounded, inSQL bool, warn func(plan.Warning)) *watch {
	w := &watch{subject: subject, hidden: map[string]plan.HiddenField{}, bounded: bounded, anyCase: f.AnyCase, inSQL: inSQL, warn: warn}
	w.unseen = slices.Concat(f.JSON, f.Columns)
	w.usual = usualFields(w.unseen, f.AnyCase)
	w.byWords = f.ByWords
	w.defaulted = f.Defaulted
	w.missing = f.Missing
	w.schema = f.Header
	if f.Key != nil {
		w.ofKey = newWatch("key of "+subject, *f.Key, bounded, inSQL, warn)
		w.ofKey.keys = new(schemaid.Keys)
	}
	for _, h := range f.Hidden {
		w.hidden[h.Name] = h
	}
	return w
}

func (w *watch) read(topic string, c *batch.Chunk, inPath hive.Columns) {
	if w.ofKey != nil {
		w.ofKey.read(topic, c, nil)
	}
	w.watchUsual(topic, c, inPath)
	if w.done.Load() || len(c.Records) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unseen = slices.DeleteFunc(w.unseen, inPath.Has)
	if !w.begun {
		w.begin(c)
	}
	switch {
	case w.schema != nil:
		w.readSchemas(topic, c)
	case w.missing != nil:
		w.readSchema(c.Fields, len(c.Records))
	default:
		w.readJSON(c)
	}
	if len(w.unseen) == 0 || w.records >= maxWatched {
		w.report()
	}
}

// record returns record i of a chunk. If w watches keys, the result has the record's key as its value.
func (w *watch) record(c *batch.Chunk, i int) *batch.Record {
	if w.keys != nil {
		return w.keys.AsValue(&c.Records[i])
	}
	return &c.Records[i]
}

// headerOf returns the header for w.missing of record i of a chunk, or nil if the record has no schema.
func (w *watch) headerOf(topic string, c *batch.Chunk, i int) []string {
	header := w.schema(w.record(c, i))
	if header == nil {
		return nil
	}
	return append(header, topic)
}

// readSchemas looks for the unseen fields in the schemas of a chunk's records. It stops at an unknown schema, so that a
// registry that is unavailable is not asked for each record.
func (w *watch) readSchemas(topic string, c *batch.Chunk) {
	for i := 0; i < len(c.Records) && len(w.unseen) > 0 && w.records < maxWatched; i++ {
		if header := w.headerOf(topic, c, i); header != nil && !w.readSchema(header, 1) {
			return
		}
	}
}

// readSchema looks for the unseen fields in the schema of some records, and reports whether that schema is known.
func (w *watch) readSchema(header []string, records int) bool {
	if w.similar == nil || !slices.Equal(w.header, header) {
		similar := w.missing(header, w.unseen)
		if similar == nil {
			return false
		}
		w.header, w.similar = slices.Clone(header), similar
		w.unseen = slices.DeleteFunc(w.unseen, func(path string) bool {
			_, missing := similar[path]
			return !missing
		})
	}
	w.records += int64(records)
	return true
}

// readJSON looks for the unseen fields in the records of a chunk.
func (w *watch) readJSON(c *batch.Chunk) {
	for i := 0; i < len(c.Records) && len(w.unseen) > 0 && w.records < maxWatched; i++ {
		if doc := objectIn(w.record(c, i).Value); doc != nil {
			w.records++
			if w.first == nil {
				w.first = bytes.Clone(doc)
			}
			written := doc
			if w.anyCase {
				doc = bytes.ToLower(doc)
			}
			w.unseen = slices.DeleteFunc(w.unseen, func(path string) bool {
				if w.hasWords(written, path) {
					return true
				}
				if w.anyCase {
					path = strings.ToLower(path)
				}
				return mayHave(doc, path) && has(doc, path)
			})
		}
	}
}

// begin is called with the first chunk. It starts the timer of a continuous run, and warns of any field in the data
// that is hidden by a record property of the same name.
func (w *watch) begin(c *batch.Chunk) {
	w.begun = true
	if !w.bounded && len(w.unseen) > 0 {
		w.timer = time.AfterFunc(liveWait, w.finish)
	}
	for _, name := range slices.Sorted(maps.Keys(w.hidden)) {
		h := w.hidden[name]
		if slices.Contains(c.Fields, name) || h.Read && has(objectIn(c.Records[0].Value), name) {
			w.warn(plan.Warning{
				Subject: w.subject + ", field " + name,
				Text:    "the data has a field of this name, which the record's property " + name + " hides",
				Remedy:  "write " + h.Alias + " for the field in the data",
			})
		}
	}
}

// finish warns of the fields that no record has had so far, and ends the watch.
func (w *watch) finish() {
	if w.ofKey != nil {
		w.ofKey.finish()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.report()
}

func (w *watch) report() {
	w.done.Store(true)
	if w.timer != nil {
		w.timer.Stop()
	}
	for _, path := range w.unseen {
		if w.records == 0 {
			break
		}
		remedy := "check its spelling, unless the field is optional"
		if near, ok := similar(w.first, path); ok {
			remedy = w.suggest(near)
		} else if near := w.similar[path]; near != "" {
			remedy = w.suggest(near)
		}
		w.warn(plan.Warning{
			Subject: w.subject + ", field " + path,
			Text:    fmt.Sprintf("no record has it, so it %s (checked %s)", w.whenMissing(path), phrase.Records(w.records)),
			Remedy:  remedy,
		})
	}
	w.unseen = nil
	w.first = nil
	w.header = nil
	w.similar = nil
}

// whenMissing says what becomes of a field that a record lacks.
func (w *watch) whenMissing(path string) string {
	if slices.Contains(w.defaulted, path) {
		return "takes its DEFAULT"
	}
	return "is null"
}

// objectIn returns the JSON object that a value seems to be, after any schema registry prefix; otherwise nil.
func objectIn(value []byte) []byte {
	value, _ = schemaid.Trim(value)
	value = bytes.TrimLeft(value, " \t\r\n")
	if len(value) == 0 || value[0] != '{' {
		return nil
	}
	return value
}

// mayHave is a cheap filter. It returns false only if the document certainly lacks the field.
func mayHave(doc []byte, path string) bool {
	last := path[strings.LastIndexByte(path, '.')+1:]
	return bytes.Contains(doc, []byte(last)) || bytes.IndexByte(doc, '\\') >= 0
}

func members(doc []byte) (all map[string]json.RawMessage) {
	_ = json.Unmarshal(doc, &all) // what is not an object has no members
	return all
}

// has reports whether a document has a field. Dots in its path stand for nesting, or are part of a name.
func has(doc []byte, path string) bool {
	all := members(doc)
	if _, ok := all[path]; ok {
		return true
	}
	first, rest, nested := strings.Cut(path, ".")
	return nested && all[first] != nil && has(all[first], rest)
}

// hasWords reports whether the decoder reads a field from a member of a document that has the same words.
func (w *watch) hasWords(doc []byte, path string) bool {
	if !w.byWords {
		return false
	}
	words := names.Snake(path)
	lastWord := words[strings.LastIndexAny(words, "._")+1:]
	return mayHave(bytes.ToLower(doc), lastWord) && hasMatch(doc, path)
}

// hasMatch is like has, but finds the members with names.Match.
func hasMatch(doc []byte, path string) bool {
	all := members(doc)
	find := func(field string) json.RawMessage {
		name, _ := names.Match(field, slices.Sorted(maps.Keys(all)), nil) // several matches give no value
		return all[name]
	}
	first, rest, nested := strings.Cut(path, ".")
	return find(path) != nil || nested && hasMatch(find(first), rest)
}

// similar returns a path in the document that differs a little from one that it does not have.
func similar(doc []byte, path string) (string, bool) {
	all := members(doc)
	first, rest, nested := strings.Cut(path, ".")
	if inner := all[first]; nested && inner != nil {
		near, ok := similar(inner, rest)
		return first + "." + near, ok
	}
	return names.Nearest(first, slices.Sorted(maps.Keys(all)))
}

// suggest returns a remedy that proposes a field name, quoted if the pipeline's language requires that.
func (w *watch) suggest(name string) string {
	name = safetext.EscapeLine(name)
	if w.inSQL && name != strings.ToLower(name) {
		return relname.SuggestQuoted(relname.Quote(name))
	}
	return "did you mean " + name + "?"
}
