package sqlfunc

import (
	"maps"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// The rows that are made of the positions or the names of a document often look up one part of it each. The operators
// -> and #> therefore split a document only once if consecutive rows have it.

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

// step returns the member or the element that one step of a path names.
func (d *splitDocument) step(j jsonb, name string) (jsonb, error) {
	if j.Kind() != "array" {
		return d.member(j, name)
	}
	i, err := strconv.ParseInt(strings.TrimLeft(name, pgtext.Spaces), 10, 32)
	if err != nil {
		return "", errNull
	}
	return d.element(j, i)
}

// splitPath remembers the latest document at each step of a path.
type splitPath struct{ steps []splitDocument }

// onSplitPath is the kernel of #>.
func onSplitPath() kernel {
	return perCall(func(call *scalar.Expr) kernel {
		var latest splitPath
		loop := costly2(latest.follow).loop(call)
		return columns(func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
			clear(latest.steps) // the memory of the previous block has been reused
			loop(c, args, sel, out)
		})
	})
}

func (p *splitPath) follow(c scalar.Caller, j jsonb, path list) (_ jsonb, err error) {
	for i, name := range path {
		c.Spend(len(j))
		if name.IsNull() {
			return "", errNull
		}
		if i == len(p.steps) {
			p.steps = append(p.steps, splitDocument{})
		}
		if j, err = p.steps[i].step(j, name.Str()); err != nil {
			return "", err
		}
	}
	return j, nil
}
