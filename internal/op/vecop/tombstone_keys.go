package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/plan"
)

// A table in SQL is the only reader of its source, so its primary key is taken to be what the records are keyed by. In
// YAML several tables can read one source by different keys, so each must say how its key follows from the record's.

// newPrimaryKey returns nil unless the source is a table in SQL whose primary key has fields of the value, and nothing
// of the record's key.
func (in *recordInput) newPrimaryKey() *decode.PrimaryKey {
	if in.format.SQL == nil || !in.tombstones || in.format.Changes != nil {
		return nil
	}
	var columns []catalog.Target
	for _, key := range in.t.tombstones[0].keyColumns {
		isKey := func(f catalog.Target) bool { return f.Column == key }
		isOtherProperty := func(f catalog.Target) bool { return isKey(f) && f.Name != catalog.RecordKey }
		if i := slices.IndexFunc(in.fields, isKey); i >= 0 {
			columns = append(columns, in.fields[i])
		} else if !slices.ContainsFunc(in.properties, isOtherProperty) {
			return nil
		}
	}
	if columns == nil {
		return nil
	}
	return decode.NewPrimaryKey(in.format, columns, &in.mem)
}

// readsPrimaryKey reports whether the tombstones of this batch get their primary key from the record's key.
func (in *recordInput) readsPrimaryKey() bool {
	return in.primaryKey != nil && !in.t.tc.Legacy.IgnoresTombstoneKeys
}

// checkRecordKeys warns of tombstones among records that are not keyed by the primary key. It samples the first of the
// decoded rows of each block.
func (in *recordInput) checkRecordKeys(records []batch.Record, decoded []int32) {
	if len(decoded) > 0 && !in.keyedOtherwise {
		rec := &records[decoded[0]]
		in.keyedOtherwise = rec.Key != nil && !in.primaryKey.Matches(rec, int(decoded[0]))
	}
	if in.keyedOtherwise && len(in.deleted) > 0 {
		in.t.tc.Warn(plan.Warning{
			Subject: "table " + in.t.stage.Scan.Source + ", tombstones",
			Text:    "they delete by the record's key, but that differs from the primary key in the record's value",
			Remedy:  decode.PrimaryKeyRemedy,
		})
	}
}
