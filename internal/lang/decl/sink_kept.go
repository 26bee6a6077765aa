package decl

import (
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
)

// Keepable returns plan.SinkTraits.Keepable.
func (s *Sink) Keepable() (all []plan.KeptDefault) {
	if s.usesDefaultTypes() {
		all = append(all, plan.KeptDefault{Sink: s.Name, What: plan.KeptTypes})
	}
	if s.ImplicitFields != nil {
		fields := slices.Compact(slices.Sorted(slices.Values(s.ImplicitFields)))
		all = append(all, plan.KeptDefault{Sink: s.Name, What: plan.KeptFields, Fields: strings.Join(fields, ", ")})
	}
	if slices.ContainsFunc(slices.Sorted(maps.Keys(s.SQLTypes)), s.isLocalTime) {
		all = append(all, plan.KeptDefault{Sink: s.Name, What: plan.KeptSuffix})
	}
	return all
}

// DropsSuffix reports whether the sink writes local times without the Z that plan.KeptSuffix would give them.
func (s *Sink) DropsSuffix() bool {
	return !s.keepsSuffix && slices.Contains(s.Keepable(), plan.KeptDefault{Sink: s.Name, What: plan.KeptSuffix})
}

// WritesBinaryColumns reports whether the sink writes a bytea to Parquet as bytes, which plan.KeptTypes would make a text.
func (s *Sink) WritesBinaryColumns() bool {
	for _, t := range s.SQLTypes { // order: one is enough
		if t.Elem() == sqlfunc.Bytea {
			return s.writesAllSQLTypes()
		}
	}
	return false
}

// KeepDefaults applies those of a store's choices that decide how the sinks write their values.
func (d *Declaration) KeepDefaults(kept []plan.KeptDefault) {
	for _, s := range d.Sinks {
		s.keepsSuffix = slices.Contains(kept, plan.KeptDefault{Sink: s.Name, What: plan.KeptSuffix})
		s.markLocalCells()
		if s.File != nil {
			s.File.parquet.isKept = plan.KeepsTypes(kept, s.Name)
		}
	}
}
