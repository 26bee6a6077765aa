// Package daemon is the complete command line of tridentd, for tridentd itself and for programs with their own
// pipelines:
//
//	func main() { daemon.Main(Words()) }
//
// Where a command of tridentd takes a pipeline file, such a program also accepts the name of one of its pipelines, or
// no argument if it has only one. A [Program] can also provide Go functions for pipeline files to call:
//
//	func main() {
//		daemon.Program{Functions: []spec.Func{spec.Function("country", country, spec.Pure)}}.Main()
//	}
//
// Because a pipeline file can name any connector, this package links all of them. A program that defines its pipelines
// in Go and needs no YAML is much smaller with package [github.com/tridentd/tridentd/cli].
//
// Results go to standard output, progress and logs to standard error. The exit codes are: 0 success; 1 failure while
// running; 2 usage or configuration error; 3 a verification found a difference; 4 run stopped with an error that a
// restart does not fix.
package daemon

import (
	"context"
	"io"
	"os"

	"github.com/hashicorp/go-hclog"

	_ "github.com/tridentd/tridentd/adhoc" // for query --sql
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/client/storm/stormzk"
	"github.com/tridentd/tridentd/internal/client/zkconn"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/operate/command"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/spec"
)

// Main runs the command in os.Args for a program with these pipelines, and exits the process.
func Main(pipelines ...*engine.Pipeline) { Program{Pipelines: pipelines}.Main() }

// Execute runs one command for a program with these pipelines and returns its exit code.
func Execute(ctx context.Context, args []string, stdout, stderr io.Writer, pipelines ...*engine.Pipeline) int {
	return Program{Pipelines: pipelines}.Execute(ctx, args, stdout, stderr)
}

// Program holds what a program adds to the commands of tridentd.
type Program struct {
	Pipelines []*engine.Pipeline
	// Functions can be called by expressions in pipeline files, in addition to the built-in functions. Only a program
	// that has them can run, validate, test or replay such a file.
	Functions []spec.Func
}

// Main runs the command in os.Args and exits the process.
func (p Program) Main() {
	logging.SilenceLibraries()
	commands := p.commands()
	commands.IsMain = true
	os.Exit(commands.Execute(context.Background(), os.Args[1:], os.Stdout, os.Stderr))
}

// Execute runs one command and returns its exit code.
func (p Program) Execute(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return p.commands().Execute(ctx, args, stdout, stderr)
}

func (p Program) commands() command.Program {
	options := spec.Options{Functions: p.Functions}
	offline := spec.Options{Functions: p.Functions, Env: setting.Offline(os.LookupEnv)}
	withoutSinks := spec.Options{Functions: p.Functions, Env: setting.WithoutSinks(os.LookupEnv)}
	return command.Program{
		Pipelines:        p.Pipelines,
		Load:             func(file string) (*engine.Pipeline, error) { return load(file, options) },
		LoadOffline:      func(file string) (*engine.Pipeline, error) { return load(file, offline) },
		LoadWithoutSinks: func(file string) (*engine.Pipeline, error) { return load(file, withoutSinks) },
		ZooKeeper:        dialZooKeeper,
		Init:             initCommand(),
		Demo:             demoCommand(),
		Test:             testCommand(options),
	}
}

// load compiles a pipeline file.
func load(file string, options spec.Options) (*engine.Pipeline, error) {
	p, err := spec.Load(file, options)
	if err != nil {
		return nil, err
	}
	compiled := engine.FromSpec(p)
	if err := compiled.Validate(); err != nil {
		return nil, err
	}
	return compiled, nil
}

func dialZooKeeper(servers []string, user, password string) (datadir.ZooKeeper, error) {
	return stormzk.Connect(zkconn.Config{Servers: servers, User: user, Password: password, Logger: hclog.NewNullLogger()})
}
