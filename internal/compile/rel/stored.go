package rel

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// storedVersion is raised when a stored plan would be misread without a conversion.
const storedVersion = 1

// kinds has a node of each type.
var kinds = []Node{
	&Scan{}, &Table{}, &Filter{}, &Project{}, &Unnest{}, &TableLookup{}, &NewValues{}, &Late{}, &Peek{}, &Write{}, &Answer{},
	&Aggregate{}, &LateRows{}, &Latest{}, &Join{}, &StateLookup{}, &TopN{}, &Over{}, &Sort{}, &Limit{}, &Repartition{},
	&Dedup{}, &Events{}, &View{}, &SetTime{}, &GetTime{}, &Track{}, &JoinIndex{},
}

// storedPlan is the JSON form of a Plan. It refers to a node by its position in Nodes, from 1.
// S is Node for encoding, and json.RawMessage for decoding.
type storedPlan[S any] struct {
	Version int
	Nodes   []storedNode[S]
	Tables  []int
	Flows   []storedFlow // that of the pipeline, then one for each query
	Queries []*Query
}

type storedNode[S any] struct {
	Kind     string
	Links    []int `json:",omitempty"` // in the order of Node.link; 0 for nil
	Settings S
}

type storedFlow struct{ Sources, Operators, Outputs []int }

// Marshal returns the stored form of the plan.
func (p *Plan) Marshal() ([]byte, error) {
	s, numbers := storedPlan[Node]{Version: storedVersion, Queries: p.Queries}, map[Node]int{}
	for i, n := range p.Nodes() {
		numbers[n] = i + 1
		stored := storedNode[Node]{Kind: kindOf(n), Settings: n}
		clone(n).link(func(to Node) Node {
			stored.Links = append(stored.Links, numbers[to])
			return to
		})
		s.Nodes = append(s.Nodes, stored)
	}
	s.Tables = numbersOf(p.Tables, numbers)
	for _, f := range p.flows() {
		s.Flows = append(s.Flows, storedFlow{
			numbersOf(f.Sources, numbers), numbersOf(f.Operators, numbers), numbersOf(f.Outputs, numbers),
		})
	}
	return json.Marshal(s)
}

func (p *Plan) flows() []*Flow {
	all := []*Flow{&p.Flow}
	for _, q := range p.Queries {
		all = append(all, &q.Flow)
	}
	return all
}

func numbersOf[N Node](nodes []N, numbers map[Node]int) (all []int) {
	for _, n := range nodes {
		all = append(all, numbers[n])
	}
	return all
}

// Unmarshal reads what Plan.Marshal has returned. functions are the Go functions that the plan may call. It does not
// check the types again, so the caller must protect the text against corruption.
func Unmarshal(text []byte, functions *scalar.Functions) (p *Plan, err error) {
	var s storedPlan[json.RawMessage]
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, fmt.Errorf("stored plan: %w", err)
	}
	if s.Version != storedVersion {
		return nil, fmt.Errorf("stored plan: it has version %d, and this build reads version %d", s.Version, storedVersion)
	}
	defer func() {
		if cause := recover(); cause != nil { // a link is missing, or leads to a node of the wrong kind
			p, err = nil, fmt.Errorf("stored plan: its nodes do not fit together: %v", cause)
		}
	}()
	nodes := []Node{nil}
	for i, stored := range s.Nodes {
		n, err := readNode(stored, nodes, functions)
		if err != nil {
			return nil, fmt.Errorf("stored plan: node %d (%s): %w", i+1, stored.Kind, err)
		}
		nodes = append(nodes, n)
	}
	p = &Plan{Tables: nodesAt[*Table](s.Tables, nodes), Queries: s.Queries}
	for i, f := range p.flows() {
		at := s.Flows[i]
		*f = Flow{nodesAt[*Scan](at.Sources, nodes), nodesAt[Operator](at.Operators, nodes), nodesAt[Output](at.Outputs, nodes)}
	}
	return p, nil
}

func readNode(s storedNode[json.RawMessage], before []Node, functions *scalar.Functions) (Node, error) {
	kind := slices.IndexFunc(kinds, func(n Node) bool { return kindOf(n) == s.Kind })
	if kind < 0 {
		return nil, errors.New("this build has no such node")
	}
	n := clone(kinds[kind])
	if err := json.Unmarshal(s.Settings, n); err != nil {
		return nil, err
	}
	n.link(func(Node) (to Node) {
		to, s.Links = before[s.Links[0]], s.Links[1:]
		return to
	})
	for _, e := range n.Uses().Exprs {
		if err := functions.Link(e); err != nil {
			return nil, err
		}
	}
	return n, nil
}

func nodesAt[N Node](numbers []int, nodes []Node) (all []N) {
	for _, i := range numbers {
		all = append(all, nodes[i].(N))
	}
	return all
}
