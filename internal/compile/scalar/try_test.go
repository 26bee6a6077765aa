package scalar_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

func TestWhichMemoryLimitsTryCatches(t *testing.T) {
	var b builder
	small := b.call("replace", word, text("a"), text("bb"))
	huge := b.call("replace", word, text("a"), text(strings.Repeat("b", 1<<13)))
	try := func(n int, e *expr) *expr { return &expr{Op: scalar.Try, Type: e.Type, N: n, Args: []*expr{e}} }
	retried := &expr{Op: scalar.Coalesce, Type: small.Type, Args: []*expr{try(0, small), small}}
	rows := testRows(t)
	rows.Cols[2].Str[0] = []byte(strings.Repeat("a", 1<<13))
	for _, c := range []struct {
		name  string
		e     *expr
		built int
		fails bool
	}{
		{"plain, limit of the expression", try(0, huge), 0, false},
		{"plain, total limit", try(0, small), scalar.MaxTotalMemory, false},
		{"consistent, limit of the expression", try(scalar.Consistent, huge), 0, false},
		{"consistent, total limit", try(scalar.Consistent, small), scalar.MaxTotalMemory, true},
		{"consistent, total limit within a plain one", try(scalar.Consistent, retried), scalar.MaxTotalMemory, true},
		{"on values, limit of the expression", try(scalar.OnValues, huge), 0, true},
		{"on values, total limit", try(scalar.OnValues, small), scalar.MaxTotalMemory, true},
	} {
		ctx := scalar.Context{Built: []int{c.built}}
		var out vec.Column
		compile(c.e).Eval(&ctx, rows, []int32{0}, &out)
		failed := len(ctx.Errs) > 0
		if failed != c.fails || failed && !errors.Is(ctx.Errs[0].Err, scalar.ErrTooLarge) || !out.IsNull(0) {
			t.Errorf("%s: the failures are %v, and null is %t", c.name, ctx.Errs, out.IsNull(0))
		}
	}
}
