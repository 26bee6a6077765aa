package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// discount has a mistake: it reads the clock.
func discount(o Order) Order {
	if time.Now().Year() < 2030 {
		o.Cents -= 50
	}
	return o
}

// failures collects the errors of a test.
type failures struct {
	testing.TB
	text string
}

func (f *failures) Errorf(format string, args ...any) { f.text += fmt.Sprintf(format, args...) + "\n" }

// TestTheGuidesFailure checks that the Go guide shows what Deterministic reports, apart from the positions.
func TestTheGuidesFailure(t *testing.T) {
	got := &failures{TB: t}
	enginetest.Deterministic(got, func() *engine.Pipeline {
		p := engine.New("orders")
		orders := engine.From(p, "orders", file.Paths("orders.jsonl"), codec.StdJSON[Order]())
		engine.Latest(engine.Map(orders, discount), "last", func(o Order) string { return o.Customer })
		return p
	}, enginetest.Input{"orders": {`{"customer":"alice","amount_cents":250}`}})
	page, err := os.ReadFile("../../docs/guide/go.md")
	if err != nil {
		t.Fatal(err)
	}
	positions := regexp.MustCompile(`\(at \w+\.go:\d+\)`)
	withoutPositions := func(text string) string { return positions.ReplaceAllString(text, "(at)") }
	// In a test, package main has the name of its directory.
	want := strings.Replace(withoutPositions(got.text), "shop.discount", "main.discount", 1)
	if want == "" || !strings.Contains(withoutPositions(string(page)), "```text\n"+want+"```") {
		t.Errorf("the guide lacks this failure:\n%s", got.text)
	}
}
