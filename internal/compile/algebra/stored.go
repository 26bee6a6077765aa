package algebra

import (
	"encoding/json"
	"fmt"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// The versions of stored trees. A version is added when a tree would be misread without a conversion.
const (
	plainVersion   = 1
	layeredVersion = 2 // it has a Reference
)

type storedTree struct {
	Version int
	Root    *Node
}

// Marshal returns the stored form of a tree. It leaves out how expressions were spelled, so that it does not change when
// a query is reformatted.
func Marshal(root *Node) ([]byte, error) {
	version := plainVersion
	if len(root.References()) > 0 {
		version = layeredVersion
	}
	return json.Marshal(storedTree{version, root.Rewrite(func(n *Node) *Node {
		return n.WithExpressions((*scalar.Expr).Unspelled)
	})})
}

// Unmarshal reads what Marshal has returned. functions are the Go functions that the tree may call. It does not check
// the tree again, so the caller must protect the text against corruption. Its layers have only their digests, and the
// caller must replace them.
func Unmarshal(text []byte, functions *scalar.Functions) (*Node, error) {
	return unmarshal(text, functions.Link)
}

// Inspect is Unmarshal for a tree that is not going to run, and so needs no Go functions.
func Inspect(text []byte) (*Node, error) { return unmarshal(text, scalar.LinkBuiltIn) }

func unmarshal(text []byte, link func(*scalar.Expr) error) (*Node, error) {
	var s storedTree
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, err
	}
	if s.Version < plainVersion || s.Version > layeredVersion || s.Root == nil {
		return nil, fmt.Errorf("it has version %d, and this build reads up to version %d", s.Version, layeredVersion)
	}
	var err error
	root := s.Root.Rewrite(func(n *Node) *Node {
		for _, e := range n.Expressions() {
			if err == nil {
				err = link(e)
			}
		}
		return n
	})
	return root, err
}

// HasLayers reports whether a result of Marshal has a Reference.
func HasLayers(text []byte) bool {
	var s struct{ Version int }
	return json.Unmarshal(text, &s) == nil && s.Version == layeredVersion
}

// StoredHints returns the Hints in the root of a result of Marshal. It returns nil for a text that Unmarshal refuses to parse.
func StoredHints(text []byte) Hints {
	var s struct{ Root struct{ Hints Hints } }
	if json.Unmarshal(text, &s) != nil {
		return nil
	}
	return s.Root.Hints
}
