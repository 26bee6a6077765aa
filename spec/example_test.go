package spec_test

import (
	"context"
	"fmt"
	"os"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/spec"
)

// A program starts a pipeline in SQL, reads a view into structs, and follows it.
func Example() {
	type Revenue struct {
		Customer string
		Total    decimal.Decimal
	}
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "shop")
	check(err)
	defer os.RemoveAll(dir)

	file, err := spec.Load("testdata/shop.sql", spec.Options{})
	check(err)
	h, err := engine.Start(ctx, engine.FromSpec(file), engine.Options{DataDir: dir})
	check(err)
	check(h.WaitCaughtUp(ctx))

	rows, _, err := engine.ReadView[Revenue](ctx, h, "revenue")
	check(err)
	fmt.Println(rows)

	for d, err := range engine.FollowView[Revenue](ctx, h, "revenue") {
		check(err)
		fmt.Println("reset:", d.Reset, "rows:", len(d.Rows))
		if len(d.Rows) == len(rows) {
			break // a service would continue, and get the changes
		}
	}
	h.Drain()
	check(h.Wait())
	// Output:
	// [{ann 30.05} {bob 5}]
	// reset: true rows: 2
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
