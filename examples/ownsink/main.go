// Command ownsink writes to a destination that tridentd has no connector for: a file of bbolt, an embedded key-value
// store. With package storesink, it makes a sink of two methods (bolt.go) and an external state store of four
// (table.go). bolt_test.go runs the conformance suites. It has all of tridentd's commands; run it in this directory:
//
//	go run . run --until caught-up
//	go run . entries
//
// yaml.go makes both available to pipeline files:
//
//	go run . run pipelines/stock.yaml --until caught-up
//
// Kill it at any moment and restart it: no entry is lost or duplicated.
package main

import (
	"fmt"
	"os"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

// Movement is one line of the data: a number of pieces that were added to a shelf or taken from it.
type Movement struct {
	Shelf  string `json:"shelf"`
	Pieces int64  `json:"pieces"`
}

// Stock counts the pieces on each shelf. It copies the counts to f, and appends an entry to f for each changed count.
func Stock(f *File) *engine.Pipeline {
	p := engine.New("stock", engine.WithBatching(engine.Batching{MaxRecords: 4}))
	movements := engine.From(p, "movements", file.Paths("data/movements.jsonl"), codec.StdJSON[Movement]())
	stock := engine.Aggregate(engine.GroupBy(movements, func(m Movement) string { return m.Shelf }, "shelf"), "stock",
		agg.SumOf("pieces", func(m Movement) int64 { return m.Pieces }), f.States())
	lines := engine.Map(engine.Updates[int64](stock), func(r engine.Result[string, int64]) string {
		return fmt.Sprintf("%s %d", r.Key, r.Value)
	})
	engine.To(lines, "entries", f.To())
	return p
}

func main() {
	f := &File{Path: "stock.bolt"}
	if len(os.Args) == 2 && os.Args[1] == "entries" {
		all, err := f.Entries()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		for _, e := range all {
			fmt.Println(e)
		}
		return
	}
	daemon.Main(Stock(f)) // unlike package cli, it reads pipeline files
}
