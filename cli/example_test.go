package cli_test

import (
	"context"
	"os"
	"strings"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

// Words counts the words in a file.
func Words(path string) *engine.Pipeline {
	p := engine.New("words")
	lines := engine.From(p, "lines", file.Paths(path), codec.String())
	words := engine.FlatMap(lines, strings.Fields)
	byWord := engine.GroupBy(words, func(w string) string { return w }, "word")
	engine.Aggregate(byWord, "counts", agg.Count[string]("n"))
	return p
}

// A program's main function only has to call cli.Main(Words(path)), which takes the command from os.Args. This example
// passes two commands to Execute instead: one runs the pipeline, and the other prints its state.
func Example() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	path := dir + "/lines.txt"
	if err := os.WriteFile(path, []byte("to be or\nnot to be\n"), 0o600); err != nil {
		panic(err)
	}

	for _, args := range [][]string{
		{"run", "--data", dir, "--until", "caught-up", "--listen", "off"},
		{"query", "--data", dir, "counts", "--format", "csv"},
	} {
		var logs strings.Builder
		if status := cli.Execute(context.Background(), args, os.Stdout, &logs, Words(path)); status != 0 {
			panic(logs.String())
		}
	}
	// Output:
	// word,n
	// be,2
	// not,1
	// or,1
	// to,2
}
