package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/op/keycheck"
	"github.com/tridentd/tridentd/internal/plan"
)

// A table in SQL is the only reader of its source, so its primary key is taken to be what the records are keyed by. In
// YAML several tables can read one source by different keys, so each must say how its key follows from the record's.

// TrustRecordKeys makes the tombstones of a source of a compiled plan delete the row whose primary key is their key.
func TrustRecordKeys(s *plan.Source) {
	configureInput(s, func(in *recordInput) { in.primaryKey = in.newPrimaryKey() })
}

// CheckRecordKeys is TrustRecordKeys, but stops the pipeline if the source has both a tombstone and a record that is not
// keyed by its primary key.
func CheckRecordKeys(p *plan.Plan, s *plan.Source) {
	slot := keycheck.Install(p, s.ID)
	configureInput(s, func(in *recordInput) {
		in.primaryKey = in.newPrimaryKey()
		if in.primaryKey != nil {
			in.keyCheck = keycheck.NewReporter(slot)
		}
	})
}

func configureInput(s *plan.Source, configure func(*recordInput)) {
	newTask := s.NewTask
	s.NewTask = func() plan.Task {
		created := newTask()
		if t, ok := created.(*task); ok { // any other reads the topics of a database's changes
			configure(t.input)
		}
		return created
	}
}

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

// checkRecordKeys reports the tombstones of a block, and the decoded records that are not keyed by their primary key.
func (in *recordInput) checkRecordKeys(records []batch.Record, decoded []int32) error {
	if len(in.deleted) > 0 && in.primaryKey != nil {
		if err := in.keyCheck.Report(keycheck.Tombstone, records[in.deleted[0]].Offset); err != nil {
			return err
		}
	}
	if in.keyCheck.HasReported(keycheck.OtherKey) {
		return nil
	}
	for _, i := range decoded {
		rec := &records[i]
		if rec.Key == nil {
			continue
		}
		matches, err := in.primaryKey.Matches(rec, int(i))
		if err != nil {
			return locate(err, in.t.tc.Partition)
		}
		if !matches {
			return in.keyCheck.Report(keycheck.OtherKey, rec.Offset)
		}
	}
	return nil
}
