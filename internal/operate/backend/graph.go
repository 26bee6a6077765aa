package backend

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/server"
)

// Graph implements server.Monitor.
func (b *Backend) Graph(ctx context.Context) server.Graph {
	g := graphOf(b.sampler.oldest(), b.sampler.read(b.h))
	sizes := b.stateSizes(ctx)
	for i := range g.Nodes {
		n := &g.Nodes[i]
		if size, ok := sizes[n.Name]; ok && n.Kind == "state" {
			if n.Bytes = &size.Bytes; size.Keys >= 0 {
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

// stateSizes leaves out the states that cannot be read now.
func (b *Backend) stateSizes(ctx context.Context) map[string]pebblestate.Size {
	c := &b.sizes
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	if began.Before(c.until) {
		return c.byState
	}
	snap, err := b.h.Snapshot()
	if err != nil {
		return nil
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	c.byState = map[string]pebblestate.Size{}
	for _, schema := range compute.SchemasOf(b.target.Plan) {
		if size, err := snap.Size(ctx, schema.Name); err == nil {
			c.byState[schema.Name] = size
		}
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
	was         compute.Profile
	details     map[string]string // by the subject of a plan.Remark
	stages      []string          // node IDs, as Profile.Stages
	writers     map[string]string // the node ID of the stage that writes each state
}

func graphOf(before, now reading) server.Graph {
	g := &grapher{
		Graph:  server.Graph{Nodes: []server.Node{}, Edges: []server.Edge{}},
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
	for i, s := range p.Sources {
		records := g.flow(now.Stages[i].Records, g.was.Stages[i].Records)
		g.stages = append(g.stages, g.add("source", s.ID, "source "+s.ID, records))
	}
	for _, e := range p.Exchanges {
		id := g.addOperator(e.Name, "exchange")
		for _, st := range []*plan.State{e.State, e.Output, e.Index} {
			if st != nil {
				g.addState(id, st.Schema.Name)
			}
		}
	}
	for _, q := range p.Persists {
		g.addState(g.addOperator(q.Name, "persist"), q.Schema.Name)
	}
	for _, s := range p.Sinks {
		g.details["sink "+s.Name] = s.Describe
		g.add("sink", s.Name, "sink "+s.Name, g.flow(now.Output[s.Name], g.was.Output[s.Name]))
	}
	for _, o := range p.Outside {
		name := o.Schema.Name
		g.details["external "+name] = o.Describe
		flow := g.flow(now.Writes[name], g.was.Writes[name])
		g.connect("state:"+name, g.add("sink", name+" (external)", "external "+name, flow), flow)
	}
	for _, t := range p.Statics {
		g.add("table", t.Name, "table "+t.Name, server.Flow{})
	}
	for i := range g.stages {
		g.addActivity(i)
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

func (g *grapher) addOperator(name, kind string) string {
	id := g.add("operator", name, kind+" "+name, server.Flow{})
	g.node(id).Name = stepOfStream.ReplaceAllString(name, "$1 step $2")
	g.stages = append(g.stages, id)
	return id
}

func (g *grapher) addState(writer, name string) {
	flow := g.flow(g.now.Writes[name], g.was.Writes[name])
	g.writers[name] = writer
	g.connect(writer, g.add("state", name, "state "+name, flow), flow)
}

func (g *grapher) connect(from, to string, flow server.Flow) {
	if g.node(from) != nil && g.node(to) != nil &&
		!slices.ContainsFunc(g.Edges, func(e server.Edge) bool { return e.From == from && e.To == to }) {
		g.Edges = append(g.Edges, server.Edge{From: from, To: to, Flow: flow})
	}
}

// addActivity adds the time and the output of stage i.
func (g *grapher) addActivity(i int) {
	p, now, was := g.now.Plan, &g.now.Stages[i], &g.was.Stages[i]
	n := g.node(g.stages[i])
	n.Seconds, n.Busy = now.Took.Seconds(), perSecond((now.Took-was.Took).Seconds(), g.before, g.now)
	earlier := slices.Concat(was.Deltas, was.Persisted)
	for k, sent := range slices.Concat(now.Deltas, now.Persisted) {
		if to, flow := g.node(g.stages[len(p.Sources)+k]), g.flow(sent, earlier[k]); sent > 0 {
			to.Rows, to.Rate = to.Rows+flow.Rows, to.Rate+flow.Rate
			g.connect(n.ID, to.ID, flow)
		}
	}
	for k, sent := range now.Output {
		if sent > 0 {
			g.connect(n.ID, "sink:"+p.Sinks[k].Name, g.flow(sent, was.Output[k]))
		}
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
			attach(g.writers[name], plan.SourcesOf(s.Ways))
		}
	}
	for _, f := range d.Flows {
		if name, ok := strings.CutPrefix(f.Name, "sink "); ok {
			attach("sink:"+name, f.Sources)
		}
	}
	for _, s := range d.States {
		for _, table := range s.Tables {
			g.connect("table:"+table, g.writers[s.Schema.Name], server.Flow{})
		}
	}
}
