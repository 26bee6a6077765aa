package backlog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

// order says what determines the order of a stream's rows.
type order int

const (
	offsetOrder order = iota // the offsets of their records, within each partition
	timeOrder                // the rule of the one operator that releases them by the watermark
	lookupOrder              // as-of lookups, which release a row as soon as the table has reached its time
	mergedOrder              // nothing: they are the results of a join, or released rows have been merged with others
)

// stream is a stream in Go, in YAML and in the model.
type stream struct {
	name   string
	events engine.Stream[event]
	rows   []row
	order  order
	// inexact means that the values depend on an order that is fixed, but that the model does not know.
	inexact bool
	// tiesRace means that rows in timeOrder whose times are equal and whose lanes differ are in the order of arrival.
	tiesRace bool
	// unordered means that an OVER window has passed on an open order. Validate names that step and no later one.
	unordered bool
	// mayBeFinal means that some rows have passed an operator that may refuse an allowed lateness after it.
	mayBeFinal bool
	// forwarded means that some rows have passed an exchange. In YAML, an as-of lookup then makes them untimed: they
	// lose their event time.
	forwarded, untimed bool
	// retimed means that some rows have another event time than that of their record.
	retimed bool
}

type language string

const (
	inGo   language = "Go"
	inYAML language = "YAML"
)

// chain is a generated pipeline with its input.
type chain struct {
	dice
	input input
	// portable restricts the chain to the operators that YAML has too.
	portable bool
	// language is the one that the model follows.
	language language

	golang                          *engine.Pipeline
	sources, states, streams, sinks strings.Builder // in YAML; for other chains, only a description
	names                           int

	rules      *table // nil until the table that changes is used
	table      engine.Table[int64, rule]
	fixedTable *engine.Table[int64, rule] // nil until it is used

	checks []check
}

func generate(seed uint64, l language) *chain {
	c := &chain{dice: newDice(seed, 1), language: l, golang: engine.New("backlog")}
	r := c.r
	c.portable = r.IntN(2) == 0
	s := c.source("a", mainSize)
	if c.sometimes(3, "two sources") {
		other := c.source("b", sideSize)
		s = c.merge(s, c.extend(other, r.IntN(2)))
	}
	c.sometimesCheck(s)
	for range 1 + r.IntN(3) {
		if r.IntN(2) == 0 {
			s = c.branch(s, 2)
		} else {
			s = c.extend(s, 1+r.IntN(2))
		}
		if r.IntN(3) == 0 {
			c.checkOrder(s)
		}
		c.sometimesCheck(s)
	}
	c.checkOrder(s)
	c.checkRows(s)
	if c.rules == nil && c.sometimes(4, "table without lookups") {
		c.declareTable(false)
	}
	if c.rules != nil && !c.rules.scattered && !s.inexact && c.sometimes(4, "join with a table") {
		c.checkTableJoin(s)
	}
	if c.sometimes(6, "aggregate with a ttl") {
		c.checkExpiry()
	}
	if c.sometimes(3, "allowed lateness or early results") && (!c.portable || !s.untimed) {
		c.checkPanes(s)
	}
	return c
}

// sometimesCheck may add operators whose results go no further than to a check.
func (c *chain) sometimesCheck(s stream) {
	if c.r.IntN(5) == 0 {
		c.checkRepeats(s)
	}
	if s.order == offsetOrder && c.sometimes(10, "count windows") {
		c.checkCountWindows(s)
	}
}

func (c *chain) yaml() string {
	text := "pipeline: backlog\n"
	section := func(name string, body *strings.Builder) {
		if body.Len() > 0 {
			text += name + ":\n" + body.String()
		}
	}
	section("sources", &c.sources)
	section("states", &c.states)
	section("streams", &c.streams)
	section("sinks", &c.sinks)
	return text
}

func (c *chain) newName() string {
	c.names++
	return fmt.Sprintf("s%02d", c.names)
}

// declare adds a stream to the YAML file, and returns its name.
func (c *chain) declare(from string, steps ...string) string {
	name := c.newName()
	fmt.Fprintf(&c.streams, "  %s: {from: %s, steps: [{%s}]}\n", name, from, strings.Join(steps, "}, {"))
	return name
}

// keep is the last step of the streams that add fields.
const keep = "keep: [lane, k, v, at]"

// declareSource adds a source to the YAML file. Scripted runs do not open it.
func (c *chain) declareSource(s *source, format, settings string) {
	fmt.Fprintf(&c.sources, "  %s: {kafka: {brokers: ['127.0.0.1:1'], topics: [%[1]s]}, decode: %s, "+
		"types: {lane: int, k: int, v: int, at: timestamp_s}, time: {field: at, lateness: %ds}%s}\n",
		s.name, format, s.lateness, settings)
}

func (c *chain) source(name string, size int) stream {
	return c.streamOf(c.input.addStream(c.dice, name, size).finish(c.dice))
}

func (c *chain) streamOf(from *source) stream {
	var settings string
	var sourceOptions []engine.SourceOption
	if from.tombstones {
		settings = ", tombstones: skip"
		sourceOptions = append(sourceOptions, engine.SkipTombstones)
	}
	c.declareSource(from, "json", settings)
	records := engine.From(c.golang, from.name, file.Paths(from.name), codec.StdJSON[record](), sourceOptions...)
	records = records.EventTime(record.time, seconds(from.lateness))
	s := stream{
		name:   c.declare(from.name, "filter: k >= 0", keep),
		events: engine.Map(records.Filter(record.isData), record.event),
	}
	for _, p := range from.partitions {
		for offset, r := range p.records {
			if r.isData() {
				s.rows = append(s.rows, row{event: r.event(), at: r.time(), origin: []int{int(r.Lane), offset}})
			}
		}
	}
	return s
}

// extend adds n operators.
func (c *chain) extend(s stream, n int) stream {
	for n > 0 {
		op := pick(c.r, operators...)
		lacksOrder := op.needsOrder && s.order > timeOrder
		lacksTime := op.needsTime && s.untimed || op.readsTime && s.retimed
		lacksYAML := c.portable && (op.onlyGo || lacksTime)
		if lacksOrder || lacksYAML {
			continue
		}
		s.inexact = s.inexact || op.needsOrder && s.order != offsetOrder
		mayBeFinal := s.mayBeFinal || op.needsTime || op.onlyGo
		s = op.add(c, s)
		s.mayBeFinal = mayBeFinal
		if op.forwards {
			s.forwarded = true
			s.rows = settled(s.rows)
		}
		c.drawn.note(op.name, true)
		n--
	}
	return s
}

// branch sends the rows along two paths, and merges those. A third of the rows take both.
func (c *chain) branch(in stream, depth int) stream {
	// Go passes each emission through all branches. Within a task, YAML passes all emissions through each branch.
	if c.language == inGo {
		in.rows = settled(in.rows)
	}
	var paths [2]stream
	for i := range paths {
		takes := func(e event) bool { return e.V%3 != int64(i) }
		s := in
		s.name = c.declare(in.name, fmt.Sprintf("filter: v %% 3 != %d", i))
		s.events = in.events.Filter(takes)
		s.rows = nil
		for _, r := range in.rows {
			if takes(r.event) {
				s.rows = append(s.rows, r.through(i))
			}
		}
		if depth > 1 && c.r.IntN(6) == 0 {
			s = c.branch(s, depth-1)
		}
		paths[i] = c.extend(s, c.r.IntN(3))
	}
	return c.merge(paths[0], paths[1])
}

func (c *chain) merge(a, b stream) stream {
	s := stream{
		name:      c.declare("["+a.name+", "+b.name+"]", keep),
		events:    engine.Merge(a.events, b.events),
		rows:      sorted(slices.Concat(a.rows, b.rows), byOrigin),
		inexact:   a.inexact || b.inexact,
		unordered: a.unordered || b.unordered,
		forwarded: a.forwarded || b.forwarded,
		untimed:   a.untimed || b.untimed,
		retimed:   a.retimed || b.retimed,

		mayBeFinal: a.mayBeFinal || b.mayBeFinal,
	}
	if a.order != offsetOrder || b.order != offsetOrder {
		s.order = mergedOrder
	}
	return s
}
