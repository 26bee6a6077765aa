// Package cli gives a program with pipelines written in Go the operator commands of tridentd: run, query, migrate,
// replay, savepoint and the others.
//
//	func main() { cli.Main(Words()) }
//
// It links no connector. The program links those that its pipelines import, and the commands work with all of them. A
// command takes the name of a pipeline where tridentd takes a file, or no name if the program has only one pipeline.
// The help uses the name of the executable, and lists only what the program can do.
//
// Pipeline files in YAML, the commands init, demo and test, and imports from Storm's ZooKeeper need package
// [github.com/tridentd/tridentd/daemon], which links every connector. Here they are usage errors that say so.
// query --sql needs an import of package [github.com/tridentd/tridentd/adhoc].
//
// Results go to standard output, progress and logs to standard error. The exit codes are: 0 success; 1 failure while
// running; 2 usage or configuration error; 3 a verification found a difference; 4 run stopped with an error that a
// restart does not fix.
package cli

import (
	"context"
	"io"
	"os"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/operate/command"
)

// Main runs the command in os.Args for a program with these pipelines, and exits the process.
func Main(pipelines ...*engine.Pipeline) {
	logging.SilenceLibraries()
	os.Exit(Execute(context.Background(), os.Args[1:], os.Stdout, os.Stderr, pipelines...))
}

// Execute runs one command for a program with these pipelines and returns its exit code. args does not include the name
// of the program. Cancelling ctx shuts a running pipeline down gracefully.
func Execute(ctx context.Context, args []string, stdout, stderr io.Writer, pipelines ...*engine.Pipeline) int {
	return command.Program{Pipelines: pipelines}.Execute(ctx, args, stdout, stderr)
}
