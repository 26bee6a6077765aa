package cdc

import (
	"maps"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
)

// One table can have the events of several database servers, each with its own log. This file has what a table keeps
// for each of them. Log 0 stands for any server: it is that of events without source.name, and of all that was stored
// before semantics version 6.

// logStarts has the time at which the current log of each server has started, by debezium.Position.Log. It is
// immutable. See debezium.Precedes.
type logStarts map[int64]int64

func (s logStarts) of(log int64) int64 {
	if start, ok := s[log]; ok {
		return start
	}
	return s[0]
}

func (s logStarts) with(log, start int64) logStarts {
	next := logStarts{}
	maps.Copy(next, s)
	next[log] = start
	return next
}

// startOfOneServer is the tag of a log and its start. The stored form has any number of these, and then the start of
// log 0.
const startOfOneServer = math.MinInt64

func (s logStarts) append(b []byte) []byte {
	for _, log := range slices.Sorted(maps.Keys(s)) {
		if log != 0 {
			b = enc.AppendVarint(b, startOfOneServer)
			b = enc.AppendVarint(enc.AppendVarint(b, log), s[log])
		}
	}
	return enc.AppendVarint(b, s[0])
}

func readLogStarts(r *enc.Reader) (s logStarts) {
	n := r.Varint()
	for ; n == startOfOneServer; n = r.Varint() {
		s = s.with(r.Varint(), r.Varint())
	}
	if n != 0 {
		s = s.with(0, n)
	}
	return s
}

// tablePositions has, by the name of a database table, at most one position for each server. It is immutable.
type tablePositions map[string][]debezium.Position

func (t tablePositions) of(table string, log int64) (_ debezium.Position, ok bool) {
	for _, p := range t[table] {
		if p.Log == log {
			return p, true
		}
	}
	return debezium.Position{}, false
}

func (t tablePositions) with(table string, p debezium.Position) tablePositions {
	next := tablePositions{}
	maps.Copy(next, t)
	others := slices.DeleteFunc(slices.Clone(t[table]), func(q debezium.Position) bool { return q.Log == p.Log })
	next[table] = append(others, p)
	return next
}

func (t tablePositions) without(table string, log int64) tablePositions {
	next := maps.Clone(t)
	next[table] = slices.DeleteFunc(slices.Clone(t[table]), func(p debezium.Position) bool { return p.Log == log })
	return next
}

func (t tablePositions) append(b []byte) []byte {
	var entries []byte
	var count uint64
	for _, table := range slices.Sorted(maps.Keys(t)) {
		for _, p := range t[table] {
			entries = p.Append(enc.AppendString(entries, table))
			count++
		}
	}
	return append(enc.AppendUvarint(b, count), entries...)
}

func readTablePositions(r *enc.Reader) (t tablePositions) {
	for range r.Count(1) {
		if t == nil {
			t = tablePositions{}
		}
		table := r.String()
		t[table] = append(t[table], debezium.ReadPosition(r))
	}
	return t
}
