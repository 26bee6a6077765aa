package notice

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file notices that a field has vanished during a run, as when its producer has renamed it. The run's first
// records show how common each field is. After them, it inspects about one record of each chunk.

const (
	// baselineRecords is the number of records that show how common the fields are.
	baselineRecords = 100
	// A field that none of them has gets another baseline after restChunks. It then needs laterOccurrences, because some
	// baseline would eventually meet even the rarest field.
	restChunks       = 4096
	laterOccurrences = 10
	// missedOccurrences is the number of expected occurrences after which a field has vanished.
	missedOccurrences = 100
	// A record is parsed after this many chunks or records. In between, a field's name in the text is enough.
	parseAfterChunks  = 256
	parseAfterRecords = 1 << 15
)

// usualField is a field that the pipeline reads, with what has been seen of it.
type usualField struct {
	path   string
	quoted []byte // the end of its name in JSON

	inspected   int  // the records of the baseline so far
	retried     bool // an earlier baseline has not found it
	occurrences int  // those of them that had the field
	lacking     int  // the latest records, none of which had it
	rest        int  // the chunks to pass over, which pays for inspecting several records of one
	unparsed    struct{ chunks, records int }
}

func usualFields(paths []string, anyCase bool) []usualField {
	all := make([]usualField, len(paths))
	for i, path := range paths {
		name := path[strings.LastIndexByte(path, '.')+1:]
		if anyCase {
			name = strings.ToLower(name)
		}
		if !strings.Contains(path, ".") {
			name = `"` + name
		}
		all[i] = usualField{path: path, quoted: []byte(name + `"`)}
	}
	return all
}

func (f *usualField) hasVanished() bool {
	return f.lacking*f.occurrences >= missedOccurrences*baselineRecords
}

// isParseDue counts a chunk, and reports whether its records must be parsed.
func (f *usualField) isParseDue(c *batch.Chunk) bool {
	f.unparsed.chunks++
	f.unparsed.records += len(c.Records)
	if f.unparsed.chunks < parseAfterChunks && f.unparsed.records < parseAfterRecords {
		return false
	}
	f.unparsed.chunks = 0
	f.unparsed.records = 0
	return true
}

// presence is what a record shows about a field.
type presence int

const (
	present presence = iota
	absent
	unknown // it is a tombstone or a bad record, or its schema is unavailable
)

// watchUsual looks for vanished fields in a chunk.
func (w *watch) watchUsual(topic string, c *batch.Chunk, inPath hive.Columns) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.topic = topic
	for i := range w.usual {
		f := &w.usual[i]
		if inPath.Has(f.path) {
			continue
		}
		if f.rest > 0 {
			f.rest--
			continue
		}
		first := w.extendBaseline(f, c)
		switch {
		case f.inspected < baselineRecords:
		case f.occurrences == 0 || f.retried && f.occurrences < laterOccurrences:
			*f = usualField{path: f.path, quoted: f.quoted, retried: true, rest: restChunks}
		default:
			w.countLacking(f, c, first)
		}
	}
}

// extendBaseline inspects the first records of a chunk until the baseline is complete, and returns their number.
func (w *watch) extendBaseline(f *usualField, c *batch.Chunk) (n int) {
	for ; f.inspected < baselineRecords && n < len(c.Records); n++ {
		switch w.presenceOf(f, c, n, f.occurrences == 0) {
		case unknown:
			return n
		case present:
			f.occurrences++
		case absent:
		}
		f.inspected++
	}
	return n
}

// countLacking inspects a chunk from its end down to record first, until it finds the field or the field has vanished.
func (w *watch) countLacking(f *usualField, c *batch.Chunk, first int) {
	parse := f.isParseDue(c)
	hadVanished := f.hasVanished()
	last := len(c.Records) - 1
	for i := last; i >= first; i-- {
		switch w.presenceOf(f, c, i, f.lacking > 0 || parse) {
		case unknown:
			return
		case present:
			f.lacking = 0
			f.rest = min(last-i, baselineRecords/f.occurrences)
			return
		case absent:
		}
		if hadVanished {
			return
		}
		f.lacking++
		if f.hasVanished() {
			w.warnOfVanished(f, c, i)
			return
		}
	}
}

// presenceOf looks for a field in record i of a chunk. Unless parse is set, it may find one that is absent.
func (w *watch) presenceOf(f *usualField, c *batch.Chunk, i int, parse bool) presence {
	if w.missing != nil {
		missing := w.missingFromSchema(c, i)
		if missing == nil {
			return unknown
		}
		if _, lacks := missing[f.path]; lacks {
			return absent
		}
		return present
	}
	doc := objectIn(w.record(c, i).Value)
	if doc == nil {
		return unknown
	}
	written := doc
	path := f.path
	if w.anyCase && (parse || !bytes.Contains(doc, f.quoted)) {
		doc = bytes.ToLower(doc)
		path = strings.ToLower(path)
	}
	if !parse && bytes.Contains(doc, f.quoted) || mayHave(doc, path) && has(doc, path) || hasNullParent(doc, path) {
		return present
	}
	if w.hasWords(written, f.path) {
		return present
	}
	return absent
}

// hasNullParent reports whether an object on the path to a field is null, as the new row of a delete is.
func hasNullParent(doc []byte, path string) bool {
	first, rest, nested := strings.Cut(path, ".")
	if !nested || !bytes.Contains(doc, []byte("null")) {
		return false
	}
	inner := members(doc)[first]
	return string(inner) == "null" || hasNullParent(inner, rest)
}

// missingFromSchema returns the result of plan.Fields.Missing for record i of a chunk.
func (w *watch) missingFromSchema(c *batch.Chunk, i int) map[string]string {
	header := c.Fields
	if w.schema != nil {
		header = w.headerOf(w.topic, c, i)
		if header == nil {
			return nil
		}
	}
	if w.latest.missing == nil || !slices.Equal(w.latest.header, header) {
		paths := make([]string, len(w.usual))
		for k := range w.usual {
			paths[k] = w.usual[k].path
		}
		w.latest.header = slices.Clone(header)
		w.latest.missing = w.missing(header, paths)
	}
	return w.latest.missing
}

func (w *watch) warnOfVanished(f *usualField, c *batch.Chunk, i int) {
	w.warn(plan.Warning{
		Subject: w.subject + ", field " + f.path,
		Text: fmt.Sprintf("earlier records had it, but at least %s around offset %d lack it, so it %s",
			phrase.Records(int64(f.lacking)), c.Records[i].Offset, w.whenMissing(f.path)),
		Remedy: "if the producer has renamed it, read both names and rebuild the results that use it",
	})
}

// VanishedField is a field that the first records of a run had, and its latest records lack.
type VanishedField struct {
	Source string
	Path   string
}

// VanishedFields lists the fields that are missing now, each once.
func (b *Board) VanishedFields() (all []VanishedField) {
	b.mu.Lock()
	watches := b.watches
	b.mu.Unlock()
	for source, w := range watches {
		for ; w != nil; w = w.ofKey {
			w.mu.Lock()
			for i := range w.usual {
				if field := (VanishedField{source, w.usual[i].path}); w.usual[i].hasVanished() && !slices.Contains(all, field) {
					all = append(all, field)
				}
			}
			w.mu.Unlock()
		}
	}
	return all
}
