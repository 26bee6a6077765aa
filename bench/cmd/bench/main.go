// Command bench compares tridentd with a hand-written loop and with other engines, on a real Kafka broker that it
// starts. The programs take turns doing the same work, several times and each in its own process, and their counts are
// checked against the expected ones. bench/README.md explains the method and the results.
//
//	go run ./bench/cmd/bench                 drain: tridentd in YAML and in Go, and the hand-written loop
//	go run ./bench/cmd/bench drain peers     with other engines
//	go run ./bench/cmd/bench all             everything
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/tridentd/tridentd/bench/workload"
)

// bench is one call of the command.
type bench struct {
	root, dir       string
	records         int64
	rounds, seconds int
	rate            int
	keys, limitMiB  int64
	quiet           time.Duration
	keepRuns        bool
	prebuilt        bool
	heap, profiles  string
	jsonFile        string
	nexmark         nexmarkFlags
	tpch            tpchFlags
	everyday        everydayFlags
	baseline, older string
	kafka           *server
	beside          *server // of the run at hand; nil if it needs none
	jvm             *flinkJVM
	loaded          map[string]workload.Expected
	runs            int
	report          Report
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintf(os.Stderr, "bench: %v\n", err)
		os.Exit(1)
	}
}

func usageText(w *flag.FlagSet) {
	fmt.Fprintf(w.Output(), "usage: bench [flags] [SCENARIO]…\n\nscenarios (default: drain):\n")
	for _, s := range scenarios {
		fmt.Fprintf(w.Output(), "  %-20s %s\n", s.name, s.about)
	}
	for _, family := range families {
		fmt.Fprintf(w.Output(), "  %-20s all %s scenarios\n", family, family)
	}
	fmt.Fprintf(w.Output(), "  %-20s %s\n\nflags:\n", "all", "all of these")
	w.PrintDefaults()
}

func run(ctx context.Context) (err error) {
	b := &bench{loaded: map[string]workload.Expected{}, report: newReport()}
	fs := flag.CommandLine
	fs.Usage = func() { usageText(fs) }
	fs.Int64Var(&b.records, "n", 4_000_000, "records to drain; postgres-load: rows; everyday*: orders")
	fs.IntVar(&b.rounds, "rounds", 5, "how often each program runs; a Nexmark query runs once")
	fs.IntVar(&b.seconds, "seconds", 30, "duration of live, and of each round of latency, cluster-idle, postgres-idle and everyday-live*")
	fs.IntVar(&b.rate, "rate", 1_000_000, "live: records a second")
	fs.Int64Var(&b.keys, "keys", 10_000_000, "keys, restart, failover, cluster-edit, cluster-fill, cluster-restore: how many distinct keys there are; as many records are drained")
	fs.Int64Var(&b.limitMiB, "limit", 256, "postgres-memory: the memory limit in MiB")
	fs.DurationVar(&b.quiet, "quiet", 0, "how long to wait for an idle machine before each run")
	fs.StringVar(&b.heap, "heap", "4g", "peers, updater, nexmark-flink, everyday*-flink: maximum JVM heap size")
	fs.StringVar(&b.baseline, "baseline", "", "outside: a commit to build and compare with")
	fs.StringVar(&b.older, "older", "", "cluster-tpch-latency, cluster-idle, cluster-fill, everyday*: an older binary to compare with")
	fs.BoolVar(&b.keepRuns, "keep-runs", false, "leave what each run wrote in -dir")
	fs.BoolVar(&b.prebuilt, "prebuilt", false, "use the programs that an earlier call has built in -dir")
	fs.StringVar(&b.profiles, "cpuprofiles", "", "directory for profiles of tridentd's runs")
	dir := fs.String("dir", "", "directory for servers and runs, which is kept and reused. Default: a temporary directory that is removed afterwards")
	root := fs.String("root", ".", "the repository")
	fs.StringVar(&b.jsonFile, "json", "", "file for all results, as JSON")
	b.nexmark.register(fs)
	b.tpch.register(fs)
	b.everyday.register(fs)
	fs.Parse(os.Args[1:]) //nolint:errcheck // it ends the process instead
	if b.records < 1 || b.rounds < 1 || b.seconds < 1 || b.rate < 1 || b.keys < 1 {
		return errors.New("-n, -rounds, -seconds, -rate and -keys must be at least 1")
	}
	todo, err := chosen(fs.Args())
	if err != nil {
		return err
	}
	if b.root, err = filepath.Abs(*root); err != nil {
		return err
	}
	if b.profiles != "" {
		if b.profiles, err = filepath.Abs(b.profiles); err != nil {
			return err
		}
		if err := os.MkdirAll(b.profiles, 0o755); err != nil {
			return err
		}
	}
	keep := *dir != ""
	if keep {
		b.dir, err = filepath.Abs(*dir)
		err = errors.Join(err, os.MkdirAll(b.dir, 0o755))
	} else {
		b.dir, err = os.MkdirTemp("", "tridentd-bench")
		defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	}
	if err != nil {
		return err
	}
	defer func() {
		if b.kafka != nil && !b.kafka.wasRunning {
			err = errors.Join(err, b.kafka.end(keep))
		}
	}()
	// The Nexmark, cluster, postgres and everyday scenarios build and start what they need.
	if slices.ContainsFunc(todo, func(s scenario) bool {
		return !slices.Contains([]string{"nexmark", "cluster", "postgres", "everyday"}, s.family())
	}) {
		if err := b.build(ctx); err != nil {
			return err
		}
		if err := b.startKafka(ctx); err != nil {
			return err
		}
	}
	for _, s := range todo {
		if e := s.run(ctx, b); e != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", s.name, e))
		}
		if ctx.Err() != nil {
			break
		}
	}
	b.report.print(os.Stdout)
	return errors.Join(err, b.save())
}

// save writes the results so far to the file of -json.
func (b *bench) save() error {
	if b.jsonFile == "" {
		return nil
	}
	return b.report.save(b.jsonFile)
}

// startKafka starts the broker unless it is running.
func (b *bench) startKafka(ctx context.Context) (err error) {
	if b.kafka != nil {
		return nil
	}
	if b.kafka, err = startServer(ctx, b.root, kafka, filepath.Join(b.dir, "kafka")); err == nil {
		b.say("Kafka is at %s", b.kafka.address)
	}
	return err
}

// families are the names that select all scenarios of a family.
var families = []string{"cluster", "postgres"}

// family returns the first word of the scenario's name.
func (s scenario) family() string {
	family, _, _ := strings.Cut(s.name, "-")
	return family
}

// chosen are the scenarios asked for, in the order of the list.
func chosen(names []string) ([]scenario, error) {
	if len(names) == 0 {
		names = []string{"drain"}
	}
	want := map[string]bool{}
	for _, n := range names {
		want[n] = true
	}
	var out []scenario
	for _, s := range scenarios {
		if want[s.name] || want["all"] || want[s.family()] && slices.Contains(families, s.family()) {
			out = append(out, s)
		}
		delete(want, s.name)
	}
	delete(want, "all")
	for _, family := range families {
		delete(want, family)
	}
	for n := range want { // order: any one will do
		return nil, fmt.Errorf("no scenario %s; bench -h lists them", n)
	}
	return out, nil
}

// build makes the programs.
func (b *bench) build(ctx context.Context) error {
	b.say("building")
	for _, name := range []string{"load", "ours", "ceiling", "floor"} {
		if err := b.compile(ctx, name, b.bin(name)); err != nil {
			return err
		}
	}
	return nil
}

// compile builds the program bin from a directory of bench/.
func (b *bench) compile(ctx context.Context, name, bin string, flags ...string) error {
	if b.prebuilt {
		return nil
	}
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"build", "-o", bin}, flags, []string{"./bench/" + name})...)
	cmd.Dir = b.root
	cmd.Env = append(os.Environ(), "GOFLAGS="+strings.TrimSpace(os.Getenv("GOFLAGS")+" -buildvcs=false"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("building %s: %w\n%s", name, err, out)
	}
	return nil
}

func (b *bench) bin(name string) string { return filepath.Join(b.dir, "bin", name) }

// say reports progress on standard error.
func (b *bench) say(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
