package decl

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/sink/filesink"
)

// This file keeps a sink in SQL from marking the local times of the pipeline's zone as UTC: see plan.KeptSuffix.

// isLocalTime reports whether a column has local times of another zone than UTC, which may be written without a schema.
func (s *Sink) isLocalTime(column string) bool {
	isJSON := s.File == nil && s.Encode.Form == "json" || s.hasFiles(filesink.FormJSON)
	hasText := isJSON || s.hasFiles(filesink.FormCSV) || s.Connector == "kafka"
	return hasText && s.Locale.Zone != "" && s.SQLTypes[column].Kind == sqlfunc.Timestamp.Kind
}

// WritesLocalTime implements catalog.Sink.WritesLocalTime.
func (s *Sink) WritesLocalTime(field string) bool { return !s.keepsSuffix && s.isLocalTime(field) }

// givesLocalTime reports whether the times that an expression computes are local ones, like all those that it reads.
func (s *Sink) givesLocalTime(x *expr.Expr) bool {
	readsInstant := slices.ContainsFunc(x.Fields(), func(column string) bool { return isInstant(s.SQLTypes[column]) })
	return !readsInstant && slices.ContainsFunc(x.Fields(), s.WritesLocalTime)
}

// localParts names the members of the key that have local times. The name is empty for a key without members.
func (s *Sink) localParts(key *expr.Expr) (names []string) {
	members := key.Members()
	if members == nil && s.givesLocalTime(key) {
		return []string{""}
	}
	for _, m := range members {
		if s.givesLocalTime(m.Value) {
			names = append(names, m.Name)
		}
	}
	return names
}

// LocalKey returns catalog.Sink.LocalKey.
func (s *Sink) LocalKey() []string {
	if s.statedKey == nil || s.EncodeKey != nil && s.EncodeKey.Separator == 0 {
		return nil
	}
	return s.localParts(s.statedKey)
}

// LocalHeaders returns catalog.Sink.LocalHeaders.
func (s *Sink) LocalHeaders() (names []string) {
	for _, h := range s.Record.Headers {
		if s.givesLocalTime(h.Parsed) {
			names = append(names, h.Name)
		}
	}
	return names
}

// markLocalCells tells the writers of CSV which of their cells have local times.
func (s *Sink) markLocalCells() {
	s.Encode.isLocal = s.WritesLocalTime
	if s.EncodeKey != nil {
		s.EncodeKey.isLocal = func(cell string) bool {
			parts := s.LocalKey()
			return slices.Contains(parts, cell) || slices.Contains(parts, "")
		}
	}
}

// RecordTime converts x, the value of the setting timestamp, from a local time to the moment that it stands for. It returns
// any other x as it is, also nil.
func (s *Sink) RecordTime(x *scalar.Expr) *scalar.Expr {
	if x == nil || x.Type.Kind != vec.Time || !s.givesLocalTime(s.Record.Timestamp.Parsed) {
		return x
	}
	cast, err := s.Locale.Cast(sqlfunc.Value{X: x, Type: sqlfunc.Timestamp}, sqlfunc.Timestamptz, sqlfunc.Assignment)
	if err != nil {
		panic("decl: no cast between types of times: " + err.Error())
	}
	return cast.X
}
