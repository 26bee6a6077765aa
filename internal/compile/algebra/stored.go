package algebra

import (
	"encoding/json"
	"fmt"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// storedVersion is raised when a stored tree would be misread without a conversion.
const storedVersion = 1

type storedTree struct {
	Version int
	Root    *Node
}

// Marshal returns the stored form of a tree. It leaves out how expressions were spelled, so that it does not change when
// a query is reformatted.
func Marshal(root *Node) ([]byte, error) {
	return json.Marshal(storedTree{storedVersion, root.Rewrite(func(n *Node) *Node {
		return n.WithExpressions((*scalar.Expr).Unspelled)
	})})
}

// Unmarshal reads what Marshal has returned. functions are the Go functions that the tree may call. It does not check
// the tree again, so the caller must protect the text against corruption.
func Unmarshal(text []byte, functions *scalar.Functions) (*Node, error) {
	var s storedTree
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, err
	}
	if s.Version != storedVersion || s.Root == nil {
		return nil, fmt.Errorf("it has version %d, and this build reads version %d", s.Version, storedVersion)
	}
	var err error
	root := s.Root.Rewrite(func(n *Node) *Node {
		for _, e := range n.Expressions() {
			if err == nil {
				err = functions.Link(e)
			}
		}
		return n
	})
	return root, err
}
