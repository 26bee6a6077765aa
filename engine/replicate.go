package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Replicate keeps a copy of a database's table in a state called name, which also names its source. src comes from
// package connect/postgres. [Lookup] reads the table, and [FromTable] follows its changes.
//
// V is a struct whose fields are the wanted columns, named as for [PartitionPersist]. Use a pointer or codec.Null for a
// column that can be null, decimal.Decimal for numeric, time.Time for dates and timestamps, and a struct, map or slice
// for json and jsonb. A string takes the text of any type, such as that of an array. K is the primary key. keyName
// names its column, unless K is a struct, whose fields are then named like the columns.
//
// The pipeline first copies the table, and processes nothing until it has. Reads fail with batch.CodeLoading meanwhile.
// Each batch then applies whole transactions to all tables of the database. The table cannot have a TTL, a history or a
// condition for removing rows.
func Replicate[K comparable, V any](p *Pipeline, name string, src emitter.Source, keyName ...string) Table[K, V] {
	t := Table[K, V]{&tableDef{p: p, name: name}}
	p.addState(name)
	keys, errKeys := value.KeyOf[K](keyName...)
	rows, errRows := rowReader[V](writers{use: value.Foreign})
	from, _ := src.(replicatedSource)
	received, errSource := p.receivedOf(name, from)
	if err := cmp.Or(errKeys, errRows, errSource); err != nil {
		if e, ok := errors.AsType[*batch.Error](err); ok {
			err = batch.WithRemedy(e.Err, e.Remedy)
		}
		p.refuse(batch.NewError(batch.Permanent, batch.CodeConfiguration, "", fmt.Errorf("Replicate %s: %w", name, err), batch.RemedyOf(err)))
		return t
	}
	schema := state.Schema{Name: name, Kind: "rows", Key: keys.Columns(), Values: rows.Columns()}
	table := &replica.Table{Name: name, Slot: len(p.exchanges) + 1}
	table.Key, table.Values = replicaColumns(from, schema.Key), replicaColumns(from, schema.Values)
	table.Check = func(key, row []byte) error {
		_, errKey := keys.Decode(key)
		_, errRow := rows.Decode(row)
		return errors.Join(errKey, errRow)
	}
	received.Layout = fmt.Sprintf("rows of %s by %s", columnTypes(schema.Values), columnTypes(schema.Key))
	def := &sourceDef{desc: src.Describe(), decode: received.Layout, plan: &plan.Source{ID: name, Received: received}}
	def.format = plantext.ParseTraits(def.decode)
	def.plan.Open = func(env plan.Env) (emitter.Emitter, error) { return src.Open(name, emitter.Lines, env) }
	table.Describe(def.plan)
	p.sources = append(p.sources, def)
	p.replicated = append(p.replicated, readTable{name, from})

	x, start := plan.Table(name, schema), &trail{source: def}
	t.moving = x.OwnState()
	t.rows = &stateRows{p: p, name: name, exchange: x, sources: []*sourceDef{def}, trail: start, replicated: true}
	p.exchanges = append(p.exchanges, table.Install(x)...)
	p.inflows.add(table.Slot, []*int{&def.plan.Parallel})
	p.define(start, name, "replicate")
	p.define(start, plan.RoleLoad.Of(name), "replicate")
	p.describe("source %s: %s, %s", name, def.desc, def.decode)
	p.describe("  table %s: a copy of the database's", name)
	return t
}

// replicatedSource is a source of Replicate. It supplies the parsers of its values, so that programs without such a
// source do not link them.
type replicatedSource interface {
	receiver.Source
	TypeOf(column state.Column) receiver.Declared
	NewParser(column state.Column, mem *vec.Arena) replica.Parser
	IsWrittenAt(url, table string) bool
	Declaration(source string) receiver.Table
}

// readTable is a call of Replicate.
type readTable struct {
	name string
	from replicatedSource
}

// writtenTable is the PostgreSQL table of a target or an external store.
type writtenTable struct{ subject, url, table string }

// noteWriter records the PostgreSQL table that a target writes to, if there is one. defaultTable is used if the target
// does not name its table.
func (p *Pipeline) noteWriter(subject string, target any, defaultTable string) {
	if url, table, _ := sinkport.SQLTableOf(target); url != "" {
		p.written = append(p.written, writtenTable{subject, url, cmp.Or(table, defaultTable)})
	}
}

// checkNotWritten returns an error for each sink or external state that writes to a replicated table. Each write would
// come back as a change, in an endless loop.
func (p *Pipeline) checkNotWritten() (errs []error) {
	for _, w := range p.written {
		for _, r := range p.replicated {
			if r.from.IsWrittenAt(w.url, w.table) {
				errs = append(errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
					fmt.Errorf("%s writes to the table that %s reads", w.subject, r.name), "write to another table"))
			}
		}
	}
	return errs
}

// receivedOf checks the source of Replicate, which may be nil, and describes it.
func (p *Pipeline) receivedOf(name string, from replicatedSource) (*plan.Received, error) {
	switch {
	case from == nil:
		return nil, errors.New("the source is not a table of package connect/postgres")
	case from.Err() != nil:
		return nil, from.Err()
	case p.cluster.Slots > 0:
		return nil, plan.ErrReceivedInCluster
	case slices.ContainsFunc(p.sources, func(s *sourceDef) bool { return s.plan.ID == name }):
		return nil, fmt.Errorf("two sources are named %q", name)
	}
	r := &plan.Received{Table: from.Declaration(name)}
	r.Server, r.Table.Name = from.Received()
	for _, s := range p.sources {
		if s.plan.Received == nil {
			continue
		}
		if err := plan.CheckSameServer(s.plan.Received, r); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func columnTypes(columns []state.Column) string {
	var texts []string
	for _, c := range columns {
		texts = append(texts, c.Name+" "+c.Type)
	}
	return strings.Join(texts, ", ")
}

func replicaColumns(from replicatedSource, columns []state.Column) (all []replica.Column) {
	for _, c := range columns {
		all = append(all, replica.Column{
			Name: c.Name, Type: from.TypeOf(c), NewParser: func(mem *vec.Arena) replica.Parser { return from.NewParser(c, mem) },
		})
	}
	return all
}

// refuses reports whether a database or an updater alone decides the table's rows. If so, it records the error that
// method is not allowed.
func (s *stateRows) refuses(method string) bool {
	if s.replicated {
		s.p.errorf("%s: table %s is a copy of the database's; filter its rows downstream", method, s.name)
	}
	if s.updater != nil {
		s.p.errorf("%s: table %s belongs to UpdateByKey; delete its rows with Keyed.Delete, "+
			"or keep its results with Latest", method, s.name)
	}
	return s.replicated || s.updater != nil
}
