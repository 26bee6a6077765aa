package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
)

// This job asks a risk service about cards. The service knows one of them, and refuses another.
func ExampleCall() {
	askRisk := func(_ context.Context, cards []string) (map[string]int, error) {
		fmt.Println("request:", cards)
		return map[string]int{"4111": 12}, engine.RefusedKeys[string]{"oops": errors.New("not a card number")}
	}
	describe := func(card string, risk *int) string {
		if risk == nil {
			return card + " is unknown"
		}
		return fmt.Sprint(card, " has risk ", *risk)
	}

	input := []string{"4111", "oops", "5500", "4111"}
	source := gen.New(gen.Config{Count: 4, MaxBytes: 4, Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = append(r.Value, input[n]...)
	}})
	p := engine.New("cards", engine.OnBadRecord(engine.Skip))
	cards := engine.From(p, "cards", source, codec.String())
	scored := engine.Call(cards, "risk", func(card string) string { return card }, askRisk, describe, engine.RequestSize(50))
	scored.Peek(func(_ *engine.Batch, line string) { fmt.Println(line) })

	dir, err := os.MkdirTemp("", "cards")
	if err != nil {
		panic(err)
	}
	err = engine.Run(context.Background(), p, engine.Options{DataDir: dir, UntilCaughtUp: true})
	if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
		panic(err)
	}
	// Output:
	// request: [4111 5500 oops]
	// 4111 has risk 12
	// 5500 is unknown
	// 4111 has risk 12
}
