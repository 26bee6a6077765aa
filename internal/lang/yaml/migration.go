package yaml

import "github.com/tridentd/tridentd/internal/plan"

func migrationField() *field {
	names := func(name, doc string) *field {
		return &field{name: name, kind: kindList, item: &field{kind: kindString}, def: "none", doc: doc}
	}
	return &field{
		name: "migration", kind: kindObject,
		doc: "What happens to the stored states, if this version of the pipeline does not fit them. It is applied once.",
		fields: []*field{
			{name: "name", kind: kindName, required: true, doc: "Identifies the change. A store applies each name once, so give each change a new one."},
			names("rebuild", "Existing states to recompute with this version, or `all`."),
			names("backfill", "New states to fill from the input that has been read so far."),
			{name: "from_input", kind: kindBool, def: "false", doc: "Rebuilds and backfills from what the sources still hold, if the ledger has been trimmed or recorded input is gone."},
			{name: "accept", kind: kindBool, def: "false", doc: "Keeps the rows of states although the steps that feed them have changed, and treats what looks renamed as new."},
			names("rename", "States and sources that have a new name, each as `OLD=NEW`. If a state and a source have the same name, put `state:` or `source:` in front."),
			names("drop", "States that are no longer in the pipeline, and whose rows are deleted."),
		},
	}
}

// migration returns nil if the file declares none.
func (b *declReader) migration(n *node) *plan.Migration {
	if n == nil {
		return nil
	}
	yes := func(name string) bool { return n.get(name) != nil && n.get(name).yes }
	m := &plan.Migration{
		Name: n.get("name").str(), Accept: yes("accept"), FromInput: yes("from_input"),
		Rebuild: n.get("rebuild").texts(), Backfill: n.get("backfill").texts(), Drop: n.get("drop").texts(),
	}
	if renames := n.get("rename"); renames != nil {
		for _, item := range renames.list {
			r, err := plan.ParseRename(item.text)
			if err != nil {
				b.add(item.at, "", "rename %v", err)
			}
			m.Rename = append(m.Rename, r)
		}
	}
	if err := m.Check(); err != nil && len(n.failed) == 0 {
		b.add(n.keyAt, "set rebuild, backfill, accept, rename or drop", "migration: %v", err)
	}
	return m
}

// migrationSetting is one setting of `migration`, with its values as text.
type migrationSetting struct {
	key    string
	values []string
}

// migrationSettings returns the settings that declare a migration, so that a language can spell them in a remedy.
// rename spells one item of that list.
func migrationSettings(m *plan.Migration, rename func(plan.Rename) string) (all []migrationSetting) {
	add := func(key string, values ...string) {
		if len(values) > 0 {
			all = append(all, migrationSetting{key: key, values: values})
		}
	}
	var renames []string
	for _, r := range m.Rename {
		renames = append(renames, rename(r))
	}
	add("name", m.Name)
	if m.Accept {
		add("accept", "true")
	}
	add("rename", renames...)
	add("rebuild", m.Rebuild...)
	add("backfill", m.Backfill...)
	add("drop", m.Drop...)
	if m.FromInput {
		add("from_input", "true")
	}
	return all
}
