// Command nexmark writes the input of the Nexmark queries in the directory queries: the events of an auction site, as
// JSON lines. The same flags give the same bytes.
package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	events := flag.Int("events", 1_000_000, "number of events")
	rate := flag.Int("rate", 10_000, "events per second of event time")
	seed := flag.Uint64("seed", 1, "seed of the random numbers")
	dir := flag.String("dir", "data", "directory to write to")
	flag.Parse()
	if *events < 0 || *rate < 1 || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "nexmark takes only flags; -events must not be negative, and -rate must be positive")
		os.Exit(2)
	}
	if err := write(*dir, *events, *rate, *seed); err != nil {
		fmt.Fprintln(os.Stderr, "nexmark:", err)
		os.Exit(1)
	}
}

// write creates one file for each table.
func write(dir string, events, rate int, seed uint64) (err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	files := map[string]*bufio.Writer{}
	for _, table := range tables {
		f, createErr := os.Create(filepath.Join(dir, table+".jsonl"))
		if createErr != nil {
			return createErr
		}
		files[table] = bufio.NewWriterSize(f, 1<<20)
		defer func() { err = errors.Join(err, files[table].Flush(), f.Close()) }()
	}
	for table, record := range generate(events, rate, seed) {
		fmt.Fprintln(files[table], record) // Flush reports the error
	}
	return nil
}
