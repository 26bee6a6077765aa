// Command ownsource counts the words of a source of its own, which is all in log.go:
//
//	mkdir spool && echo 'to be or not to be' > spool/0
//	go run . run --until caught-up
//	go run . query counts
package main

import (
	"strings"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/polled"
	"github.com/tridentd/tridentd/engine"
)

func pipeline() *engine.Pipeline {
	p := engine.New("words")
	texts := engine.From(p, "texts", polled.New("spool", spool("spool")), codec.String())
	words := engine.GroupBy(engine.FlatMap(texts, strings.Fields), strings.ToLower, "word")
	engine.Aggregate(words, "counts", agg.Count[string]("n"))
	return p
}

func main() { cli.Main(pipeline()) }
