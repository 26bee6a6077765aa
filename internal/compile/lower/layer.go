package lower

import "github.com/tridentd/tridentd/internal/compile/algebra"

// A reference has the digests that a copy of its layer would have. The operators above it therefore keep their names
// when a view becomes a layer.

// layerDigests identify the rows and the columns of a layer.
type layerDigests struct {
	rows    digest
	columns map[algebra.ID]labelled
	kept    []digest // at most one, for all of classifier.kept
}

// digestsOf returns the digests of a layer that is read within depth correlated subqueries.
func digestsOf(layer *algebra.Layer, depth int, ignoresOwners bool) layerDigests {
	type key struct {
		depth         int
		ignoresOwners bool
	}
	return algebra.Derive(layer, key{depth, ignoresOwners}, func() layerDigests {
		k := newClassifier(new(labels))
		k.depth = depth
		k.ignoresOwners = ignoresOwners
		d := layerDigests{rows: k.classify(layer.Root).digest, columns: map[algebra.ID]labelled{}}
		for _, id := range layer.Columns {
			d.columns[id] = k.of(k.labelled[id])
		}
		if len(k.kept) > 0 {
			d.kept = []digest{digestOf(k.kept)}
		}
		return d
	})
}

// layer classifies an algebra.Reference. Its class has no inputs, so a query cannot widen the operators of a layer.
func (k *classifier) layer(n *algebra.Node) *class {
	d := digestsOf(n.Layer, k.depth, k.ignoresOwners)
	for i, column := range n.Into {
		from := d.columns[n.From[i]]
		k.labelled[column.ID] = k.intern(from.digest, from.name, from.title, from.typ)
	}
	k.kept = append(k.kept, d.kept...)
	return k.classWith(d.rows, n, nil)
}

// lowered returns the class of a layer's results, and adds the layer to the plan unless an earlier query has.
func (l *Lowerer) lowered(layer *algebra.Layer) *class {
	c := l.layers[layer.Digest]
	if c == nil {
		c = newClassifier(&l.labels).classify(layer.Root)
		for _, p := range l.rows(c) {
			for _, column := range p.lazy { // order: each is marked
				column.isShared = true
			}
		}
		l.layers[layer.Digest] = c
	}
	return c
}

// isSameLayer reports whether two layers are the same. Either may be nil. It compares the digests of their plans, so
// that a stored plan is lowered in the same way as a new one.
func isSameLayer(a, b *algebra.Layer) bool {
	return a == b || a != nil && b != nil && a.Digest != "" && a.Digest == b.Digest
}
