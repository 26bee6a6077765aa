package cdc

import (
	"slices"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Options are the settings of a table.
type Options struct {
	TTL *plan.TTL // nil if rows do not expire
	// Mirrored says that users see a table other than the database's, because it has a history or hides rows. The events
	// then go to a private mirror of the database's table, which passes its changes on.
	Mirrored bool
	// History says that the exchange after the mirror is that of an asof.History.
	History bool
	// Hides, if set, is a condition for removing rows. It gets each row of the mirror that a batch sets. If it rejects
	// the row, the table keeps the previous version.
	Hides func(c *plan.KeyContext, row []byte) (hidden, rejected bool, err error)
}

// Exchanges returns the number of a table's exchanges.
func (o Options) Exchanges() int {
	if o.Mirrored {
		return plan.CaptureExchanges + 1
	}
	return plan.CaptureExchanges
}

// EventSlot returns the index of the exchange that takes the events, given that of the table's last exchange.
func (o Options) EventSlot(last int) int { return last - o.Exchanges() + plan.CaptureExchanges }

// States are the schemas of the states that a table keeps in addition to its rows.
type States struct{ Positions, Log, Moves state.Schema }

// Schemas returns the States of a table without a mirror.
func Schemas(table state.Schema) States {
	single := []state.Column{{Name: "table", Type: "int"}}
	return States{
		Positions: state.Schema{Name: plan.RolePositions.Of(table.Name), Kind: "opaque", Key: table.Key},
		Log:       state.Schema{Name: plan.RoleLog.Of(table.Name), Kind: "opaque", Key: single},
		// Events that wait, and rows on their way to a new key, are in the encodings of the table.
		Moves: state.Schema{Name: plan.RoleMoves.Of(table.Name), Kind: "opaque", Key: single, Values: slices.Concat(table.Key, table.Values)},
	}
}

// All lists the schemas.
func (s States) All() []state.Schema { return []state.Schema{s.Positions, s.Log, s.Moves} }

// Schemas lists the schemas of the states that Install adds to a table.
func (o Options) Schemas(table state.Schema) []state.Schema {
	states, mirror := o.states(table)
	if !o.Mirrored {
		return states.All()
	}
	return append(states.All(), mirror)
}

func (o Options) states(table state.Schema) (s States, mirror state.Schema) {
	s = Schemas(table)
	if o.Mirrored { // positions are valid only with the rows that they describe
		s.Positions.Values = []state.Column{{Name: "of the mirror"}}
	}
	return s, state.Schema{Name: plan.RoleMirror.Of(table.Name), Kind: "opaque", Key: table.Key, Values: table.Values}
}

// layout is what the exchanges of one table share.
type layout struct {
	Options
	States
	name    string
	rows    *plan.State // the state of the table, or of its mirror
	slot    int         // see Options.EventSlot
	headers atomic.Pointer[[][]byte]
	origins origins
	sources map[string]ChangeSource // set by awaitSnapshots
}

// Install makes the exchange of a plan.Table take the events of a Sender. It returns the table's exchanges, which must
// be consecutive in the plan. e is the last of them, and has the given index there. The caller sets the TimeSources of
// their EventTimeStates.
func Install(e *plan.Exchange, last int, o Options) []*plan.Exchange {
	schema, slot := e.Rows().Schema, o.EventSlot(last)
	states, mirror := o.states(schema)
	l := &layout{Options: o, States: states, name: schema.Name, slot: slot}
	clock := plan.ClockBatch
	if o.TTL != nil {
		clock = o.TTL.Clock
	}
	route := func() plan.StageTask { return &router{slot: slot} }

	log := plan.NewExchange(plan.RoleLog.Of(e.Name), nil)
	log.Next, log.Kind = route, &plan.Process{
		State:       &plan.State{Schema: l.Log, Clock: plan.ClockBatch, Polls: true},
		NewOperator: func() plan.Operator { return &logReader{layout: l} },
	}

	fetch := plan.NewExchange(e.Name+".fetch", nil)
	fetch.Kind, fetch.Next = &plan.Shuffle{Previews: slot}, func() plan.StageTask { return &fetcher{layout: l} }

	moves := plan.NewExchange(plan.RoleMoves.Of(e.Name), nil)
	moves.Next, moves.Kind = route, &plan.Process{
		State:       &plan.State{Schema: l.Moves, Clock: clock},
		NewOperator: func() plan.Operator { return &mover{rules: l.newRules()} },
	}
	log.Helper = true
	fetch.Helper = true
	moves.Helper = true

	all := []*plan.Exchange{log, fetch, moves, e}
	if o.Mirrored {
		e = plan.Table(plan.RoleMirror.Of(e.Name), mirror)
		e.Deletable = &plan.Deletable{State: schema.Name}
		e.Helper, e.Next = true, func() plan.StageTask { return &relay{router{slot: slot}} }
		all = slices.Insert(all, plan.CaptureExchanges-1, e)
	}
	l.rows = e.OwnState()
	e.Kind = &plan.Process{
		State: &plan.State{Schema: l.Positions, Clock: clock, HasTTL: o.TTL != nil}, Output: l.rows,
		NewOperator: func() plan.Operator { return &table{shard: shard{layout: l}, rules: l.newRules()} },
	}
	return all
}

// EventTimeStates returns those states of a table's exchanges whose timers follow the watermark.
func EventTimeStates(exchanges []*plan.Exchange) (states []*plan.State) {
	for _, e := range exchanges {
		if p := e.Process(); p != nil && p.State.Clock == plan.ClockEvent {
			states = append(states, p.State)
		}
	}
	return states
}

func (l *layout) newRules() rules {
	return rules{
		table: l.name, columns: l.rows.Schema.Values, ttl: l.TTL,
		hasArrays: mayHaveArrays(l.rows.Schema.Values), origins: &l.origins,
	}
}

// headerKey returns the key of a shard's header.
func (l *layout) headerKey(shard, shards int) []byte {
	keys := l.headers.Load()
	if keys == nil || len(*keys) != shards {
		keys = new(headerKeys(len(l.Positions.Key), shards))
		l.headers.Store(keys)
	}
	return (*keys)[shard]
}

// headerKeys returns the keys of the headers, by shard. Each has a null for each key column, and the least number that
// puts it in its shard.
func headerKeys(columns, shards int) [][]byte {
	var nulls []byte
	for range columns {
		nulls = value.AppendKeyNull(nulls)
	}
	keys := make([][]byte, shards)
	for n, missing := int64(0), shards; missing > 0; n++ {
		key := value.AppendKeyInt(slices.Clip(nulls), n)
		if shard := state.ShardOf(key, shards); keys[shard] == nil {
			keys[shard], missing = key, missing-1
		}
	}
	return keys
}

// header is what a shard of the table stores for all its keys.
type header struct {
	horizon
	common []byte // the keyState of the rows that have none; nil until there is one
}

func (h *header) append(b []byte) []byte { return enc.AppendNullable(h.horizon.append(b), h.common) }

// readHeader decodes a header. b is nil for a shard that has none.
func readHeader(b []byte) (header, error) {
	if b == nil {
		return header{}, nil
	}
	r := enc.NewReader(b)
	h := header{readHorizon(r), r.Nullable()}
	return h, r.Done()
}

// found returns the result of a read, which is nil only if the key is absent.
func found(b []byte, ok bool, err error) ([]byte, error) {
	if !ok {
		return nil, err
	}
	return nonNil(b), err
}
