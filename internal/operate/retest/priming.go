package retest

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// priming is a way to fill global variables before the batches run. In production, a restart has that effect.
//
// Reordering the records is not enough, because an updater or a join has its own order within a batch. So a priming
// begins with one record of each source, its lead. A cache of ids then gives its first id to the lead's key. Of two
// leads with different keys, at least one changes the ids, whatever order the function is called in.
type priming int

const (
	unprimed priming = iota
	lastLeads
	firstLeads
	oddLeads // see oddRecord
)

// primingsOf returns the primings that are worth a child process each. The first is always lastLeads.
func primingsOf(in *scripted.Input) []priming {
	var hasSeveral, hasOdd bool
	for _, s := range sentOf(in).Sources {
		records := s.records()
		hasSeveral = hasSeveral || len(records) > 1
		hasOdd = hasOdd || oddRecord(records) > 0
	}
	switch {
	case hasOdd:
		return []priming{lastLeads, firstLeads, oddLeads}
	case hasSeveral:
		return []priming{lastLeads, firstLeads}
	}
	return []priming{lastLeads}
}

// run runs growing parts of the input, because a single record may not get past a filter or a join.
func (p priming) run(in *scripted.Input, build scripted.Build) {
	if p == unprimed {
		return
	}
	runPart := func(choose func(sentSource) span) {
		part(in, choose).Fingerprint(context.Background(), build, nil) //nolint:errcheck // the part may be invalid
	}
	runPart(p.lead)
	if len(in.Sources) > 1 { // the other sources have the rows that match the lead
		largest := largestSource(in)
		runPart(func(s sentSource) span {
			if s.ID == largest {
				return p.lead(s)
			}
			return whole(s)
		})
	}
	runPart(p.half)
	if p == lastLeads {
		runPart(whole)
	}
}

// span is a range of the indexes in sentSource.records.
type span struct{ start, end int }

func whole(s sentSource) span { return span{0, len(s.records())} }

func (p priming) lead(s sentSource) span {
	records := s.records()
	var i int
	switch p {
	case lastLeads:
		i = len(records) - 1
	case oddLeads:
		i = oddRecord(records)
	default:
	}
	return span{i, i + 1}
}

// half returns the half of a source's records that has the lead.
func (p priming) half(s sentSource) span {
	n := len(s.records())
	if p.lead(s).start < n/2 {
		return span{0, n / 2}
	}
	return span{n / 2, n}
}

// largestSource returns the ID of the first source with the most records.
func largestSource(in *scripted.Input) (id string) {
	most := -1
	for _, candidate := range slices.Sorted(maps.Keys(in.Sources)) {
		n := 0
		for _, p := range in.Sources[candidate].Parts { // order: it is a sum
			n += len(p.Records)
		}
		if n > most {
			id = candidate
			most = n
		}
	}
	return id
}

// oddRecord returns the index of the record that lacks the most fields which the first and the last record have in
// common. Such a field may be the key of a cache. It returns 0 if all records have those fields.
func oddRecord(records []batch.Record) (index int) {
	const searched = 1000
	if len(records) < 3 {
		return 0
	}
	first := fieldsOf(records[0])
	last := fieldsOf(records[len(records)-1])
	most := 0
	for i, r := range records[:min(len(records), searched)] {
		own := fieldsOf(r)
		lacked := 0
		for field := range first { // order: it counts
			if last[field] && !own[field] {
				lacked++
			}
		}
		if lacked > most {
			index = i
			most = lacked
		}
	}
	return index
}

// fieldsOf approximates the fields of a record in any format. Commas separate those of JSON and CSV, and binary formats
// have small bytes as tags and lengths.
func fieldsOf(r batch.Record) map[string]bool {
	fields := map[string]bool{string(r.Key): true}
	for field := range bytes.FieldsFuncSeq(r.Value, func(c rune) bool { return c == ',' || c < ' ' }) {
		fields[string(field)] = true
	}
	return fields
}

// records returns the records of all partitions.
func (s sentSource) records() (all []batch.Record) {
	for _, p := range s.Parts {
		all = append(all, p.Records...)
	}
	return all
}

// part returns the same batches with only the chosen records of each source, in reverse order.
func part(in *scripted.Input, choose func(sentSource) span) *scripted.Input {
	sent := sentOf(in)
	for _, s := range sent.Sources {
		chosen := choose(s)
		all := s.records()
		index := 0
		for i := range s.Parts {
			var kept []batch.Record
			for _, replaced := range s.Parts[i].Records {
				if chosen.start <= index && index < chosen.end {
					r := all[chosen.start+chosen.end-1-index]
					r.Offset = replaced.Offset
					kept = append(kept, r)
				}
				index++
			}
			s.Parts[i].Records = kept
		}
	}
	return sent.input()
}
