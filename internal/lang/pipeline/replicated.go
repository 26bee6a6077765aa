package pipeline

import (
	"slices"

	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file has the checks and the wiring of the sources that replicate a database's table.

// receivedOf returns the plan.Received of a source that replicates a database's table, or nil for any other source. It
// leaves unset the fields that depend on the pipeline's table for that source.
func receivedOf(s *decl.Source) *plan.Received {
	src, ok := s.Input.Source.(receiver.Source)
	if !ok {
		return nil
	}
	r := &plan.Received{Table: receiver.Table{Source: s.Name, OrderedBy: s.OrderedBy, TextUses: s.TextUses}, Layout: s.Decode.Text()}
	r.Table.Collations = s.Collations
	r.Server, r.Table.Name = src.Received()
	db, _ := r.Server.(pgsource.Database)
	r.Table.Follows = db.Follow
	r.Table.IgnoresRowSecurity = db.IgnoreRowSecurity
	r.Table.IgnoresChildren = db.IgnoreChildren
	r.Table.ComparesAsText = db.CompareAsText
	if s.Decode.InSQL {
		r.ColumnLayouts = columnLayouts(s.Decode)
	}
	return r
}

// columnLayouts describes how each column is decoded.
func columnLayouts(all decl.Decode) map[string]string {
	layouts := map[string]string{}
	for _, t := range all.Types {
		one := all
		one.Types = []decl.Type{t}
		layouts[t.Name] = one.Text()
	}
	return layouts
}

// checkReplicatedTable checks a table that replicates a database's table. It must be an exact copy, so it cannot have
// settings that remove or add rows, or columns for record properties.
func (b *Binder) checkReplicatedTable(t *decl.Table) {
	b.checkCapturedKey(t)
	for _, key := range []string{"ttl", "history", "remove"} {
		if n := t.Settings.Get(key); n != nil {
			b.Add(n.KeyAt, "filter its rows downstream", "table %s is a copy of the database's, so it cannot have %s", t.Name, key)
		}
	}
	if i := slices.IndexFunc(t.Fields.Texts(), catalog.IsProperty); i >= 0 {
		b.Add(t.Fields.List[i].At, "leave it out", "%s is the name of a record property, which a database's rows lack", t.Fields.List[i].Text)
	}
}

// checkReplicated checks the sources that replicate a database's table. It needs the stages, so it must follow
// Computation.Finish.
func (p *Pipeline) checkReplicated() {
	var earlier []*plan.Received
	for _, stage := range p.Binder.Stages.Sources {
		s := p.Decl.Source(stage.Scan.Source)
		r := receivedOf(s)
		if r == nil {
			continue
		}
		var table *rel.Latest
		if len(stage.Steps) == 1 {
			table, _ = stage.Steps[0].Node.(*rel.Latest)
		}
		if table == nil || !table.Replicated {
			p.Binder.Add(s.At, "add a state with latest: {from: "+s.Name+", key: …}, and let everything else read that",
				"source %s replicates a table, so exactly one latest table must read it, and nothing else", s.Name)
		}
		for _, other := range earlier {
			if err := plan.CheckSameServer(other, r); err != nil {
				msg, hint := diag.MessageAndHint(err)
				p.Binder.Add(s.At, hint, "%s", msg)
				break
			}
		}
		earlier = append(earlier, r)
		p.checkNotWritten(r)
	}
}

// checkNotWritten reports an error for each sink, external state or dead-letter queue that writes to the table that r
// replicates. Each write would come back as a change and cause another write.
func (p *Pipeline) checkNotWritten(r *plan.Received) {
	db, _ := r.Server.(pgsource.Database)
	check := func(what, defaultTable string, settings *setting.Node) {
		if settings == nil || settings.Field.Name != "postgres" {
			return
		}
		url := settings.Get("url")
		if url == nil {
			url = p.Decl.Settings.Get("connections").Get("postgres").Get("url")
		}
		table, at := defaultTable, settings.At
		if n := settings.Get("table"); n != nil {
			table, at = n.Text, n.At
		}
		if db.IsTable(r.Table.Name, url.Str(), table) {
			p.Binder.Add(at, "write to another table", "%s writes to the table that %s reads", what, r.Table.Source)
		}
	}
	for _, s := range p.Decl.Sinks {
		check("sink "+s.Name, "", s.Settings)
	}
	for _, s := range p.Decl.ExternalStates {
		check("state "+s.Name, s.Name, s.Settings)
	}
	if d := p.Decl.Dead; d != nil {
		check("dead_letters", "", d.Sink.Settings)
	}
}
