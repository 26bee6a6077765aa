package sql

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/plan"
)

// A stored plan refers to its layers by their content, and not by the names of their views. So it computes the same
// after such a view has been renamed, extended or rebuilt, just as a plan with a copy does. See outlived.go for
// when it is replaced.

// layers holds the plans of the algebra.Layers of a file.
type layers struct {
	planned  map[layerVersion]*algebra.Layer
	ofViews  map[*algebra.Node]*algebra.Node // the new plans of queries, by the input of their bound root
	byDigest map[string]*algebra.Layer       // planned or loaded
	byView   map[string][]*algebra.Layer     // planned
	encoded  map[string][]byte               // by digest; it includes all those of the store
}

// layerVersion is all that decides the plan of a layer.
type layerVersion struct {
	bound *algebra.Layer
	age   algebra.Age
	hints string // the hints, formatted as text
}

// oldestWithLayers is the age of the first release that had layers.
const oldestWithLayers = algebra.BeforeSeeks

func newLayers(chosen []plan.QueryPlan) layers {
	ls := layers{
		planned: map[layerVersion]*algebra.Layer{}, byDigest: map[string]*algebra.Layer{},
		ofViews: map[*algebra.Node]*algebra.Node{},
		byView:  map[string][]*algebra.Layer{}, encoded: map[string][]byte{},
	}
	for _, stored := range chosen {
		if stored.Name == "" {
			ls.encoded[stored.Query] = stored.Plan
		}
	}
	return ls
}

func (ls *layers) add(digest string, root *algebra.Node) *algebra.Layer {
	l := &algebra.Layer{Root: planner.RefuseTimeMargins(root), Columns: root.Columns[0], Digest: digest}
	ls.byDigest[digest] = l
	return l
}

// planLayer implements algebra.Columns.PlanLayer. age and hints are those of the reader. They apply to a plain view, which
// has no stored plan of its own.
func (s *script) planLayer(bound *algebra.Layer, age algebra.Age, hints algebra.Hints) (*algebra.Layer, error) {
	name := bound.Root.Name
	version := layerVersion{bound: bound}
	if bound.Plain {
		age = min(age, oldestWithLayers)
		hints = hints.For(bound.Root)
		version = layerVersion{bound, age, fmt.Sprint(hints)}
	} else {
		age = s.ages[name]
		hints = s.hints[name]
	}
	if l := s.layers.planned[version]; l != nil {
		return l, nil
	}
	root := s.layers.ofViews[bound.Root.In[0]]
	if root == nil || root.Name != name || !slices.Equal(root.Columns[0], bound.Columns) {
		var err error
		if root, err = s.planTree(bound.Root, bound.IDs.Fork(), age, hints); err != nil {
			return nil, err
		}
	}
	encoded, err := algebra.Marshal(root)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(encoded)
	l := s.layers.add(hex.EncodeToString(sum[:16]), root)
	s.layers.encoded[l.Digest] = encoded
	s.layers.planned[version] = l
	s.layers.byView[name] = append(s.layers.byView[name], l)
	return l, nil
}

// loadLayer returns a layer of the stored plan of a query. fresh has the plans that the query would get today.
func (s *script) loadLayer(digest string, fresh []*algebra.Node) (*algebra.Layer, error) {
	if l := s.layers.byDigest[digest]; l != nil {
		return l, nil
	}
	encoded, ok := s.layers.encoded[digest]
	if !ok {
		return nil, fmt.Errorf("the store lacks its part %s", digest)
	}
	root, err := s.decodePlan(encoded, fresh)
	if err != nil {
		return nil, err
	}
	written := s.layers.byView[root.Name]
	spellings := lower.Spellings{}
	if written == nil { // the view has another name, or is copied now
		written = layersBelow(fresh)
		for _, tree := range fresh {
			spellings.Add(tree)
		}
	}
	for _, l := range written {
		spellings.Add(l.Root)
	}
	return s.layers.add(digest, spellings.Restore(root)), nil
}

// decodePlan reads a stored plan with its layers. See loadLayer for fresh.
func (s *script) decodePlan(encoded []byte, fresh []*algebra.Node) (*algebra.Node, error) {
	root, err := algebra.Unmarshal(encoded, s.functions)
	if err != nil {
		return nil, err
	}
	for _, ref := range root.References() {
		if ref.Layer, err = s.loadLayer(ref.Layer.Digest, fresh); err != nil {
			return nil, err
		}
	}
	return root, nil
}

// layersBelow lists all layers that some plans need, by their digests.
func layersBelow(roots []*algebra.Node) (all []*algebra.Layer) {
	found := map[string]*algebra.Layer{}
	pending := slices.Clone(roots)
	for i := 0; i < len(pending); i++ {
		for _, ref := range pending[i].References() {
			if found[ref.Layer.Digest] == nil {
				found[ref.Layer.Digest] = ref.Layer
				pending = append(pending, ref.Layer.Root)
			}
		}
	}
	for _, digest := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[digest])
	}
	return all
}

// storedLayers returns plan.Definition.Layers.
func (s *script) storedLayers() (all []plan.QueryPlan) {
	var roots []*algebra.Node
	for _, q := range s.queries {
		roots = append(roots, q.root)
	}
	for _, l := range layersBelow(roots) {
		all = append(all, plan.QueryPlan{Query: l.Digest, Plan: s.layers.encoded[l.Digest]})
	}
	return all
}

// keepCopies binds a query without layers if its stored plan was made that way. It does the same for a new query over
// such a view, which could otherwise arrive at other operators than the store has for the view.
func (s *script) keepCopies(q *query, chosen []plan.QueryPlan) {
	if q.Bound.WithCopies == nil {
		return
	}
	copies := slices.ContainsFunc(q.Bound.Views, func(view string) bool { return s.withCopies[view] })
	stored := slices.IndexFunc(chosen, q.history.Matches)
	if stored >= 0 {
		copies = !algebra.HasLayers(chosen[stored].Plan)
	}
	if !copies || q.Bound.WithCopies() == nil {
		return
	}
	if stored >= 0 {
		// A plan also has no layers if the planner has removed all references to them. Copies could change its digest.
		if _, matches := s.earlierForms(q.Bound.WithCopies())(chosen[stored]); !matches {
			return
		}
	}
	q.Bound = q.Bound.WithCopies()
	q.history = s.historyOf(q)
	s.withCopies[q.Name] = true
}
