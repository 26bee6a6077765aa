package sqlfunc

import (
	"maps"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// The rows that are made of the positions or the names of a document often look up one part of it each. The operator ->
// therefore splits a document only once if consecutive rows have it.

// splitDocument remembers the parts of the latest document.
type splitDocument struct {
	text     jsonb
	elements []jsonb
	members  map[string]jsonb
}

// onSplitDocument is the kernel of an operator that looks up a part of a document.
func onSplitDocument[K any](find func(*splitDocument, jsonb, K) (jsonb, error)) kernel {
	return perCall(func(call *scalar.Expr) kernel {
		var latest splitDocument
		loop := fn2(func(j jsonb, key K) (jsonb, error) { return find(&latest, j, key) }).loop(call)
		return columns(func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
			latest = splitDocument{} // the memory of the previous block has been reused
			loop(c, args, sel, out)
		})
	})
}

func (d *splitDocument) element(j jsonb, i int64) (jsonb, error) {
	if j.Kind() == "object" {
		return "", errNull
	}
	if j != d.text {
		d.elements = asElements(j)
	}
	d.text = j // comparing takes constant time if the next row shares this memory
	return elementOfJSON(d.elements, i)
}

// minSplitBytes is the size from which a map of an object's members can cost less than searching it repeatedly.
const minSplitBytes = 512

func (d *splitDocument) member(j jsonb, name string) (jsonb, error) {
	isRepeated := len(j) >= minSplitBytes && j == d.text
	d.text = j
	if !isRepeated {
		d.members = nil
		member, ok := j.Member(name)
		return member, nullUnless(ok)
	}
	if d.members == nil {
		d.members = maps.Collect(j.Members())
	}
	member, ok := d.members[name]
	return member, nullUnless(ok)
}
