package backend

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
)

// Graph implements server.Monitor.
func (b *Backend) Graph(ctx context.Context) server.Graph {
	if g := new(server.Graph); b.askMaster(ctx, reportGraph, g) {
		return *g
	}
	return b.ownGraph(ctx)
}

func (b *Backend) ownGraph(ctx context.Context) server.Graph {
	before, now := b.sampler.oldest(), b.sampler.read(b.h)
	g := graphOf(before, now, b.run.DiskBytes(ctx, now.Profile))
	sizes := b.stateSizes(ctx)
	for i := range g.Nodes {
		n := &g.Nodes[i]
		if size, ok := sizes[n.Name]; ok && n.Kind == "state" {
			n.Bytes = &size.Bytes
			if size.Keys >= 0 {
				n.Keys = &size.Keys
			}
		}
	}
	return g
}

// sizesFor is how long the sizes of states are reused, because each estimate scans a sample.
const sizesFor = 5 * time.Second

type sizes struct {
	mu      sync.Mutex // guards the fields below; held during an estimate, so that requests share it
	until   time.Time
	byState map[string]pebblestate.Size // replaced, never modified
}

// stateSizes returns cached size estimates by the name of the state. It omits the states that cannot be read now.
func (b *Backend) stateSizes(ctx context.Context) map[string]pebblestate.Size {
	c := &b.sizes
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	if began.Before(c.until) {
		return c.byState
	}
	snap, err := b.run.Store().Snapshot()
	if err != nil {
		return nil
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	c.byState = map[string]pebblestate.Size{}
	pl := b.target().Plan
	paged := compute.PagedStates(pl)
	for _, schema := range compute.SchemasOf(pl) {
		size, err := snap.Size(ctx, schema.Name)
		if err != nil {
			continue
		}
		if slices.Contains(paged, schema.Name) {
			size.Keys = -1 // one of its rows can hold many keys
		}
		c.byState[schema.Name] = size
	}
	const duty = 200 // estimates take at most this fraction of one core
	c.until = began.Add(max(sizesFor, min(duty*time.Since(began), time.Minute)))
	return c.byState
}

// grapher builds the graph of a plan from two readings.
//
// A plan does not say which stage feeds which, because its tasks are opaque. The edges between stages are therefore
// those that rows have taken. A node that no row has reached is attached to the sources that its definition names.
type grapher struct {
	server.Graph
	before, now reading
	was         exec.Profile
	diskBytes   map[string]int64  // by state
	details     map[string]string // by the subject of a plan.Remark
	stages      []string          // as Profile.Stages: the node ID of the operator that each belongs to
	writers     map[string]string // the node ID of the stage that writes each state
}

func graphOf(before, now reading, diskBytes map[string]int64) server.Graph {
	g := &grapher{
		Graph: server.Graph{Nodes: []server.Node{}, Edges: []server.Edge{}}, diskBytes: diskBytes,
		before: before, now: now, was: before.baseline(now), details: map[string]string{}, writers: map[string]string{},
	}
	p := now.Plan
	x := p.Explain(plan.DefaultShards)
	for _, r := range x.Stages {
		g.details[r.What] = r.Says
	}
	for _, r := range x.Kept {
		g.details[r.What] = "retention: " + r.Says
	}
	operators, earlier := run.OperatorsIn(now.Profile), run.OperatorsIn(g.was)
	for i := range operators {
		g.addOperator(&operators[i], &earlier[i])
	}
	for _, s := range p.Sinks {
		g.details["sink "+s.Name] = s.Describe
		g.add("sink", s.Name, "sink "+s.Name, g.flow(now.Output[s.Name], g.was.Output[s.Name]))
	}
	for _, o := range p.ExternalStates {
		name := o.Schema.Name
		g.details["external "+name] = o.Describe
		flow := g.flow(now.Writes[name], g.was.Writes[name])
		g.connect("state:"+name, g.add("sink", name+" (external)", "external "+name, flow), flow)
	}
	for _, t := range p.Statics {
		g.add("table", t.Name, "table "+t.Name, server.Flow{})
	}
	for i := range g.stages {
		g.addOutput(i)
	}
	g.attachUnreached()
	return g.Graph
}

func (g *grapher) flow(now, was int64) server.Flow {
	return server.Flow{Rows: now, Rate: perSecond(float64(now-was), g.before, g.now)}
}

func (g *grapher) node(id string) *server.Node {
	if i := slices.IndexFunc(g.Nodes, func(n server.Node) bool { return n.ID == id }); i >= 0 {
		return &g.Nodes[i]
	}
	return nil
}

// add adds a node and returns its ID. subject selects its detail.
func (g *grapher) add(kind, name, subject string, flow server.Flow) string {
	id := kind + ":" + name
	if g.node(id) != nil { // operators can have the same name
		id += "#" + strconv.Itoa(len(g.Nodes))
	}
	g.Nodes = append(g.Nodes, server.Node{ID: id, Kind: kind, Name: name, Detail: g.details[subject], Flow: flow})
	return id
}

// stepOfStream matches the name of the exchange of a YAML step that has no state of its own name.
var stepOfStream = regexp.MustCompile(`^([^.]+)\.(\d+)$`)

// addOperator adds a source or an operator with its states. was is the same in the earlier reading.
func (g *grapher) addOperator(op, was *run.Operator) {
	p, subject := g.now.Plan, "exchange "
	var flow server.Flow
	switch {
	case op.Kind == run.KindSource:
		subject, flow = "source ", g.flow(op.RowsIn, was.RowsIn)
	case op.Last >= len(p.Sources)+len(p.Exchanges):
		subject = "persist "
	}
	n := g.node(g.add(op.Kind, op.Stage, subject+op.Stage, flow))
	if op.Kind == run.KindOperator && !p.InSQL {
		n.Name = stepOfStream.ReplaceAllString(op.Stage, "$1 step $2")
	}
	n.Seconds, n.Busy = op.Took.Seconds(), perSecond((op.Took-was.Took).Seconds(), g.before, g.now)
	if !g.now.followed {
		n.Stats, n.RowsInRate = new(statsOf(op, g.diskBytes)), new(g.flow(op.RowsIn, was.RowsIn).Rate)
	}
	id := n.ID
	g.stages = append(g.stages, slices.Repeat([]string{id}, op.Last-op.First+1)...)
	for _, state := range op.States {
		g.addState(id, state)
	}
}

func (g *grapher) addState(writer, name string) {
	flow := g.flow(g.now.Writes[name], g.was.Writes[name])
	g.writers[name] = writer
	id := g.add("state", name, "state "+name, flow)
	if size, ok := g.diskBytes[name]; ok {
		g.node(id).DiskBytes = &size
	}
	g.connect(writer, id, flow)
}

// connect adds a flow to the edge between two nodes, and returns the edge. It returns nil if a node does not exist.
func (g *grapher) connect(from, to string, flow server.Flow) *server.Edge {
	if g.node(from) == nil || g.node(to) == nil {
		return nil
	}
	i := slices.IndexFunc(g.Edges, func(e server.Edge) bool { return e.From == from && e.To == to })
	if i < 0 {
		i = len(g.Edges)
		g.Edges = append(g.Edges, server.Edge{From: from, To: to})
	}
	addFlow(&g.Edges[i].Flow, flow)
	return &g.Edges[i]
}

func addFlow(to *server.Flow, more server.Flow) {
	to.Rows, to.Rate = to.Rows+more.Rows, to.Rate+more.Rate
}

// addOutput adds the edges that the rows of stage i have taken. Those within an operator are not shown.
func (g *grapher) addOutput(i int) {
	p := g.now.Plan
	from := g.stages[i]
	now := &g.now.Stages[i]
	was := &g.was.Stages[i]
	for _, sent := range now.Edges {
		stage := len(p.Sources) + sent.To
		if stage >= len(g.stages) || g.stages[stage] == from { // see Exchange.Helper
			continue
		}
		to := g.stages[stage]
		before := was.Edges.To(sent.To)
		combined := g.flow(sent.Combined, before.Combined)
		addFlow(&g.node(to).Flow, combined)
		e := g.connect(from, to, combined)
		e.Uncombined = cmp.Or(e.Uncombined, new(server.Flow))
		addFlow(e.Uncombined, g.flow(sent.Rows+sent.Retractions, before.Rows+before.Retractions))
	}
	for _, sent := range now.Output {
		g.connect(from, "sink:"+p.Sinks[sent.To].Name, g.flow(sent.Combined, was.Output.To(sent.To).Combined))
	}
}

func (g *grapher) attachUnreached() {
	attach := func(id string, sources []string) {
		if !slices.ContainsFunc(g.Edges, func(e server.Edge) bool { return e.To == id }) {
			for _, source := range sources {
				g.connect("source:"+source, id, server.Flow{})
			}
		}
	}
	d := definition.Of(g.now.Plan)
	for _, s := range d.States {
		for _, name := range append(slices.Clone(s.Joins), s.Schema.Name) {
			attach(g.writers[name], d.SourcesOf(s.Paths))
		}
	}
	for _, f := range d.Flows {
		if kind, name := f.Subject(); kind == "sink" {
			attach("sink:"+name, f.Sources)
		}
	}
	for _, s := range d.States {
		for _, table := range s.Tables {
			g.connect("table:"+table, g.writers[s.Schema.Name], server.Flow{})
		}
	}
}
