package decl

import (
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

func migrationField() *setting.Field {
	names := func(name, doc string) *setting.Field {
		return &setting.Field{
			Name: name, Kind: setting.List, Item: &setting.Field{Kind: setting.String}, Default: "none", Doc: doc,
		}
	}
	return &setting.Field{
		Name: "migration", Kind: setting.Object,
		Doc: "What happens to the stored states, if this version of the pipeline does not fit them. It is applied " +
			"once.",
		Fields: []*setting.Field{
			{
				Name: "auto", Kind: setting.Bool, Default: "false",
				Doc: "In SQL, makes each start fill the views that are new or changed and delete the removed ones, as a " +
					"reload does.",
			},
			{
				Name: "name", Kind: setting.Name, Default: "none",
				Doc: "Identifies the change, and is required for the settings below. A store applies each name once, so " +
					"give each change a new one.",
			},
			names("rebuild", "Existing states to recompute with this version, or `all`."),
			names("backfill", "New states to fill from the input that has been read so far."),
			{
				Name: "from_input", Kind: setting.Bool, Default: "false",
				Doc: "Rebuilds and backfills from what the sources still hold, if the ledger has been trimmed or " +
					"recorded input is gone.",
			},
			names("start_empty", "New or changed states that count only the records that are read from now on."),
			{
				Name: "accept", Kind: setting.Bool, Default: "false",
				Doc: "Keeps the rows of states although the steps that feed them have changed, and treats what looks " +
					"renamed as new.",
			},
			names("rename", "States and sources that have a new name, each as `OLD=NEW`. If a state and a source have the same name, put `state:` or `source:` in front."),
			names("drop", "States that are no longer in the pipeline, and whose rows are deleted."),
			names("accept_loss", "Sinks and states that may miss results or get them twice, because the change affects rows that wait before them."),
		},
	}
}

// migration returns nil if the file declares none.
func (b *reader) migration(n *setting.Node) *plan.Migration {
	if n == nil || n.Has("auto") && len(n.Keys) == 1 {
		return nil
	}
	if !n.Has("name") {
		b.Add(n.KeyAt, "give the change a name, which the store records", "migration needs name")
	}
	yes := func(name string) bool { return n.Get(name) != nil && n.Get(name).Bool }
	m := &plan.Migration{
		Name: n.Get("name").Str(), Accept: yes("accept"), FromInput: yes("from_input"),
		Rebuild: n.Get("rebuild").Texts(), Backfill: n.Get("backfill").Texts(), Drop: n.Get("drop").Texts(),
		StartEmpty: n.Get("start_empty").Texts(), AcceptLoss: n.Get("accept_loss").Texts(),
	}
	if renames := n.Get("rename"); renames != nil {
		for _, item := range renames.List {
			r, err := plan.ParseRename(item.Text)
			if err != nil {
				b.Add(item.At, "", "rename %v", err)
			}
			m.Rename = append(m.Rename, r)
		}
	}
	if err := m.Check(); err != nil && len(n.Failed) == 0 {
		b.Add(n.KeyAt, "set rebuild, backfill, accept, rename or drop", "migration: %v", err)
	}
	return m
}

// MigrationSetting is one setting of `migration`, with its values as text.
type MigrationSetting struct {
	Key    string
	Values []string
}

// MigrationSettings returns the settings that declare a migration, so that a language can spell them in a remedy.
// rename spells one item of that list.
func MigrationSettings(m *plan.Migration, rename func(plan.Rename) string) (all []MigrationSetting) {
	add := func(key string, values ...string) {
		if len(values) > 0 {
			all = append(all, MigrationSetting{Key: key, Values: values})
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
	add("start_empty", m.StartEmpty...)
	add("drop", m.Drop...)
	add("accept_loss", m.AcceptLoss...)
	if m.FromInput {
		add("from_input", "true")
	}
	return all
}
