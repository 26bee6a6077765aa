package decl

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// ReplicatedRows is the Decode.Kind of a source that replicates a database's table. No file can name it.
const ReplicatedRows = "rows"

// Replicated reports whether the source replicates a database's table: see plan.Received.
func (s *Source) Replicated() bool { return s.Decode.Kind == ReplicatedRows }

// readReplicated completes a source that replicates a database's table, and reports the settings that it cannot have.
func (b *reader) readReplicated(s *Source, n *setting.Node) {
	s.Decode.Kind = ReplicatedRows
	if d := n.Get("decode"); d != nil {
		b.Add(d.At, "remove it", "the connector %s has its own format", s.connector)
	}
	for _, key := range []string{"decode_key", "tombstones", "load"} {
		if v := n.Get(key); v != nil {
			b.Add(v.KeyAt, "remove it", "%s does not apply to the connector %s", key, s.connector)
		}
	}
	if v := n.Get("time"); v != nil {
		b.Add(v.KeyAt, "group by the time column instead of using a window", "a table of the connector %s cannot have an event time", s.connector)
	}
	if len(s.Decode.Types) == 0 {
		b.Advise(n.KeyAt, phrase.ByLanguage{
			YAML: "list its columns under types",
			SQL:  "as in (id bigint PRIMARY KEY, name text)",
		}, "%s has no columns", phrase.Source(s.Name))
	}
}

// replicatedFormat completes the format of a source that replicates a table. It has only the declared fields.
func replicatedFormat(f *catalog.Format) {
	declared := slices.Clone(f.Types)
	f.Replicated, f.Schema.Has = true, func(name string) bool { return types.Index(declared, name) >= 0 }
}
