package sqlfile

import (
	"fmt"
	"strings"
	"testing"
)

// Each copy of a tree takes new IDs for its columns, so the last ID measures the work of binding.
func TestBindingAViewIsLinearInItsDepth(t *testing.T) {
	var text strings.Builder
	text.WriteString("CREATE TABLE v0 (id int PRIMARY KEY, n int);")
	for i := range 50 {
		fmt.Fprintf(&text, "CREATE MATERIALIZED VIEW v%d AS SELECT id, n + 1 AS n FROM v%d;", i+1, i)
	}
	f := Read("", text.String(), nil, nil)
	if len(f.Errors) > 0 {
		t.Fatal(f.Errors[0])
	}
	if shallow, deep := f.Views[4].Bound.IDs.Last(), f.Views[49].Bound.IDs.Last(); deep > 15*shallow {
		t.Errorf("5 layers take %d columns, and 50 layers %d", shallow, deep)
	}
}
