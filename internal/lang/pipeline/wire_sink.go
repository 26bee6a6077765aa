package pipeline

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/filesink"
)

// planSinks returns the sinks of the plan, including the dead-letter sink, sorted by name.
func (p *Pipeline) planSinks() []*catalog.Sink {
	var all []*catalog.Sink
	for _, s := range p.Decl.Sinks {
		out := &catalog.Sink{Connector: p.planSink(s.Name, s.Text(), s), NewValidator: s.NewValidator}
		need, _ := roworder.NeedOf(s.Target)
		out.Keyed = need == roworder.KeyOrder || s.Key != nil || s.Table && len(s.RemovalKey()) > 0
		if s.Encode.HasWriter() {
			out.NewWriter = func(fields []types.Field, columns []*vec.Column) catalog.RowWriter {
				return s.Encode.Writer(codecFields(fields), columns)
			}
		}
		if s.EncodeKey != nil {
			out.NewKeyWriter = func(fields []types.Field, columns []*vec.Column) catalog.RowWriter {
				return s.EncodeKey.Writer(codecFields(fields), columns)
			}
		}
		out.WritesNumbers = s.WritesNumbers
		out.WritesLocalTime = s.WritesLocalTime
		out.LocalKey = s.LocalKey()
		out.LocalHeaders = s.LocalHeaders()
		out.Convert, out.Connector.BySlots = s.Convert, s.BySlots != nil
		if s.File != nil {
			out.Folder = func(at time.Time) string { return filesink.Folder(at, s.File.Unit) }
		}
		all = append(all, out)
	}
	if p.Decl.Dead != nil {
		all = append(all, &catalog.Sink{
			Connector: p.planSink(plan.DeadLettersSink, p.Decl.Dead.Sink.Describe+", dead letters", p.Decl.Dead.Sink),
		})
	}
	slices.SortFunc(all, func(a, b *catalog.Sink) int { return strings.Compare(a.Connector.Name, b.Connector.Name) })
	return all
}

func (p *Pipeline) sinkTraits() map[string]plan.SinkTraits {
	all := map[string]plan.SinkTraits{}
	for _, s := range p.Decl.Sinks {
		onServer := slices.Contains([]string{"kafka", "postgres", "redis"}, s.Connector) ||
			s.Connector == "iceberg" && !plan.IsLocal(s.Target)
		traits := plan.SinkTraits{
			Destination: s.Destination(), Rows: p.upsertedRows(s), SharedRows: p.sharedRows(s), OnServer: onServer,
			Keepable:      s.Keepable(),
			ImpliedUpsert: s.Changes != nil && s.Changes.Implied,
			ByteaKey:      s.ByteaKey, ByteaHeaders: slices.ContainsFunc(s.Record.Headers, s.IsBytea),
			OmittedKey: s.OmittedKey,
		}
		if s.Table {
			traits.TableKey = s.RemovalKey()
			traits.Table = s.Settings.Get("table").Str()
		}
		all[s.Name] = traits
	}
	return all
}

// sharedRows returns the name of the state that holds the rows of s if another sink may upsert to the same table or
// topic, and otherwise "". Only the database knows whether two names mean one table, so the comparison ignores schemas,
// quotes and case. See plan.SinkTraits.SharedRows.
func (p *Pipeline) sharedRows(s *decl.Sink) string {
	tableOf := func(s *decl.Sink) string {
		if s.Connector == "kafka" && s.Deletes != nil {
			return "topic " + s.Settings.Get("topic").Str()
		}
		if !s.Table || s.Deletes == nil || s.Settings.Get("table") == nil {
			return ""
		}
		return strings.ToLower(sqldb.BareName(s.Settings.Get("table").Text))
	}
	table := tableOf(s)
	if table == "" || !slices.ContainsFunc(p.Decl.Sinks, func(o *decl.Sink) bool { return o != s && tableOf(o) == table }) {
		return ""
	}
	return p.upsertedRows(s)
}

// upsertedRows returns the name of the state that holds the rows of s, or "" if s does not upsert.
func (p *Pipeline) upsertedRows(s *decl.Sink) string {
	if s.Deletes == nil {
		return ""
	}
	for _, op := range p.Binder.Written.Operators {
		if e, ok := op.(*rel.Events); ok && e.Stream == s.Changes.Stream && e.State != nil {
			return e.State.Name
		}
	}
	return ""
}

// planSink builds the plan.Sink for a sink's connector, including the optional methods that the connector has.
func (p *Pipeline) planSink(name, describe string, s *decl.Sink) plan.Sink {
	target := s.Target
	out := plan.Sink{Name: name, Describe: describe, Check: p.checkOf(target)}
	open := func(name string, env plan.Env) (sink.Sink, error) {
		opened, err := target.Open(p.Decl.Name, relname.Escape(name), p.inDir(env))
		if err != nil {
			return nil, err
		}
		if formed, ok := sinkport.As[sinkport.Formed](opened); ok {
			formed.SetForm(s.Form())
		}
		return opened, nil
	}
	out.Open = func(env plan.Env) (sink.Sink, error) { return open(name, env) }
	if name != plan.DeadLettersSink {
		_ = out.Divide(target, open) // checkDelivery has reported the error if it matters
	}
	if t, ok := target.(interface{ AtLeastOnce() bool }); ok {
		out.AtLeastOnce = t.AtLeastOnce()
	}
	if t, ok := target.(interface {
		Transactions(pipeline, name string) (sink.Transactions, error)
	}); ok {
		out.Transactions = func() (sink.Transactions, error) { return t.Transactions(p.Decl.Name, relname.Escape(name)) }
	}
	return out
}

// planDead returns the plan's dead-letter settings; nil if there are none.
func (p *Pipeline) planDead() *plan.DeadLetters {
	d := p.Decl.Dead
	if d == nil {
		return nil
	}
	target := p.Decl.Dead.Sink.Target.(connector.DeadLetterSink)
	read := func(ctx context.Context, env plan.Env, yield func(*deadletter.Letter) error) error {
		return target.ReadLetters(ctx, p.inDir(env), p.Decl.Name, yield)
	}
	return &plan.DeadLetters{Limit: d.Limit, Encode: target.Encode, Read: read}
}

// checkDelivery reports the sinks that have `delivered_by: slots` although slots cannot deliver to their targets.
func (p *Pipeline) checkDelivery() {
	for _, s := range p.Decl.Sinks {
		if target := s.Target; s.BySlots != nil && target != nil {
			if err := new(plan.Sink).Divide(target, nil); err != nil {
				msg, hint := diag.MessageAndHint(err)
				p.Binder.Add(s.BySlots.At, hint, "sink %s (%s): %s", s.Name, s.Connector, msg)
			}
		}
	}
}
