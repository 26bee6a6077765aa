package sql

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/op/vecop"
	"github.com/tridentd/tridentd/internal/plan"
)

// tombstoneKeysOption says whether the key of a tombstone is a primary key.
const tombstoneKeysOption = "tombstone_keys"

// The values of tombstoneKeysOption.
const (
	checkKeys  = "check"
	trustKeys  = "trust"
	rejectKeys = "reject"
)

// needsTombstoneKeys reports whether a table can get tombstones, and has a primary key with fields of their missing
// value and nothing of the record's key.
func needsTombstoneKeys(t *sqlfile.Table, connector, format string) bool {
	hasNoKeys := slices.Contains([]string{"file", "iceberg", "http", "postgres"}, connector)
	if hasNoKeys || format == "debezium" || format == "string" || format == "bytes" {
		return false
	}
	inValue := func(column string) bool { return !catalog.IsProperty(column) }
	inKey := func(column string) bool {
		_, isField := catalog.KeyPath(column)
		return isField || column == catalog.RecordKey
	}
	return slices.ContainsFunc(t.Key, inValue) && !slices.ContainsFunc(t.Key, inKey)
}

func (s *script) declareTombstoneKeys(t *sqlfile.Table) {
	v, given := s.single(t.Options, tombstoneKeysOption)
	if !given {
		v.Text = checkKeys
	}
	if v.Text != checkKeys && v.Text != trustKeys && v.Text != rejectKeys {
		s.Add(s.pos(v.At), "write 'check', 'trust' or 'reject'", "%s cannot be '%s'", tombstoneKeysOption, v.Text)
	}
	if s.tombstoneKeys == nil {
		s.tombstoneKeys = map[string]string{}
	}
	s.tombstoneKeys[t.Name] = v.Text
}

// planTombstones lets tombstones delete by their keys. The option is a policy, so only a change to 'check' needs
// a migration.
func (s *script) planTombstones(pl *plan.Plan) {
	for _, source := range pl.Sources {
		mode := s.tombstoneKeys[source.ID]
		parts := pl.Definition.Sources
		part := &parts[slices.IndexFunc(parts, func(p plan.Part) bool { return p.Name == source.ID })]
		if mode == trustKeys || mode == rejectKeys {
			part.Settings = append(part.Settings, plan.Setting{Name: plan.DeclaredKeys, Value: mode, Policy: true})
			pl.Text += "\nsource " + source.ID + " " + tombstoneKeysOption + " " + mode + "\n"
		}
		switch mode {
		case trustKeys:
			vecop.TrustRecordKeys(source)
		case checkKeys:
			vecop.CheckRecordKeys(pl, source)
			part.Settings = append(part.Settings, plan.CheckedKeys)
		}
	}
}
