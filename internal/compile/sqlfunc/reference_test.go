package sqlfunc_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

func TestTheReferenceListsEveryFunction(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/sql-functions.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Concat(sqlfunc.Names(), sqlfunc.AggregateNames(), sqlfunc.SetNames()) {
		// The parser rewrites ESCAPE to calls of the functions that end in _escape.
		if !strings.Contains(string(page), "`"+name+"`") && !strings.HasSuffix(name, "_escape") {
			t.Errorf("the reference lacks %s", name)
		}
	}
}
