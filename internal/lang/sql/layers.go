package sql

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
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
	hints string // the hints, formatted as text
}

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
	l := &algebra.Layer{Root: root, Columns: root.Columns[0], Digest: digest}
	ls.byDigest[digest] = l
	return l
}

// planLayer implements algebra.Columns.PlanLayer. hints are those of the reader. They apply to a plain view, which
// has no stored plan of its own.
func (s *script) planLayer(bound *algebra.Layer, hints algebra.Hints) (*algebra.Layer, error) {
	name := bound.Root.Name
	version := layerVersion{bound: bound}
	if bound.Plain {
		hints = hints.For(bound.Root)
		version = layerVersion{bound, fmt.Sprint(hints)}
	} else {
		hints = s.hints[name]
	}
	if l := s.layers.planned[version]; l != nil {
		return l, nil
	}
	root := s.layers.ofViews[bound.Root.In[0]]
	if root == nil || root.Name != name || !slices.Equal(root.Columns[0], bound.Columns) {
		var err error
		if root, err = s.planTree(bound.Root, bound.IDs.Fork(), hints); err != nil {
			return nil, err
		}
	}
	l, err := s.layers.store(root)
	if err != nil {
		return nil, err
	}
	s.layers.planned[version] = l
	return l, nil
}

// store makes a layer of the plan of a view.
func (ls *layers) store(root *algebra.Node) (*algebra.Layer, error) {
	encoded, err := algebra.Marshal(root)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(encoded)
	l := ls.add(hex.EncodeToString(sum[:16]), root)
	ls.encoded[l.Digest] = encoded
	ls.byView[root.Name] = append(ls.byView[root.Name], l)
	return l, nil
}

// offerToReaders lets the queries that are planned later refer to the stored plan of a view.
func (s *script) offerToReaders(view *query) {
	root := view.root.Copy()
	root.KeepsOrder = false
	root.Hints = nil
	root.Inherited = nil
	l, err := s.layers.store(root)
	if err != nil {
		s.Add(s.pos(view.At), "run the build that has written the store",
			"this build cannot encode the stored plan of %s: %v", view.Name, err)
		return
	}
	s.storedViews[view.Name] = l
}

// spellingsOf returns the expressions of some plans and of their layers, as they are written.
func spellingsOf(plans []*algebra.Node) lower.Spellings {
	spellings := lower.Spellings{}
	for _, root := range plans {
		spellings.Add(root)
	}
	for _, l := range layersBelow(plans) {
		spellings.Add(l.Root)
	}
	return spellings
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
	spellings := lower.Spellings{}
	for _, l := range s.layers.byView[root.Name] {
		spellings.Add(l.Root)
	}
	if len(spellings) == 0 { // the view has another name, or is copied now
		spellings = spellingsOf(fresh)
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
