// Command shrink runs the differential, crash and replay tests with small size thresholds, so that their few rows take
// the paths of large data. It compiles the tests once, with an overlay that turns the constants of thresholds.txt into
// variables. Each seed then chooses values for those, some of the tests in tests.go, and their random cases.
//
// Run it in the root of the repository. See scripts/README.md.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

const buildTags = "realkafka,realsql,crash,pebblegozstd,grpcnotrace"

var (
	first    = flag.Uint64("first", 1, "the first seed")
	seeds    = flag.Uint64("seeds", 1, "the number of seeds")
	short    = flag.Bool("short", false, "leave out the slowest packages")
	pattern  = flag.String("run", "", "run the tests whose PACKAGE.NAME matches this `regexp`, with every seed")
	reducing = flag.Bool("reduce", false, "find the thresholds that each failure needs")
	parallel = flag.Int("p", runtime.NumCPU(), "the number of tests that run at once")
	keep     = flag.String("keep", "", "keep the test binaries in this `directory`")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "shrink:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	thresholds, err := parseThresholds(thresholdsText)
	if err != nil {
		return err
	}
	trials, err := chooseTrials()
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "shrink")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	r := &runner{thresholds: thresholds, work: work, binaries: work}
	if *keep != "" {
		if r.binaries, err = filepath.Abs(*keep); err != nil {
			return err
		}
	}
	if err := r.compile(ctx, trials); err != nil {
		return err
	}
	return r.runAll(ctx, trials)
}

// trial is one run of a test, in a process of its own.
type trial struct {
	test
	seed uint64
}

func chooseTrials() (trials []trial, _ error) {
	wanted, err := regexp.Compile(*pattern)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	for seed := *first; seed < *first+*seeds; seed++ {
		for _, t := range tests {
			chosen := t.isDue(seed)
			if *pattern != "" {
				chosen = wanted.MatchString(t.fullName())
			}
			if chosen && (t.pkg.short || !*short) {
				trials = append(trials, trial{t, seed})
			}
		}
	}
	if len(trials) == 0 {
		return nil, errors.New("no test is selected: see the list in scripts/shrink/tests.go")
	}
	return trials, nil
}

type runner struct {
	thresholds     []threshold
	work, binaries string // directories
}

func (r *runner) compile(ctx context.Context, trials []trial) error {
	fmt.Printf("compiling the tests with %d variable thresholds\n", len(r.thresholds))
	s, err := load(product...)
	if err != nil {
		return err
	}
	files, err := overlay(s, r.thresholds)
	if err != nil {
		return err
	}
	index, err := writeOverlay(r.work, files)
	if err != nil {
		return err
	}
	// No other build shares these packages, and optimizing them would take longer than a few seeds do.
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-o", r.binaries+"/", "-overlay", index, "-tags", buildTags,
		"-vet=off", "-gcflags="+s.module+"/...=-N -l -c=1 -dwarf=false", "-ldflags=-s -w")
	for _, t := range trials {
		if dir := "./" + t.pkg.dir; !slices.Contains(cmd.Args, dir) {
			cmd.Args = append(cmd.Args, dir)
		}
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go test -c: %w\n%s", err, out)
	}
	fmt.Printf("compiled in %.0f s of CPU time\n", cpuTime(cmd).Seconds())
	return nil
}

func cpuTime(cmd *exec.Cmd) time.Duration {
	if cmd.ProcessState == nil {
		return 0
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

type outcome struct {
	cpu    time.Duration
	failed bool
}

func (r *runner) runAll(ctx context.Context, trials []trial) error {
	outcomes := make([]outcome, len(trials))
	var running errgroup.Group
	running.SetLimit(max(*parallel, 1))
	for i, t := range trials {
		if ctx.Err() != nil {
			break
		}
		if i == 0 || t.seed != trials[i-1].seed {
			fmt.Println("seed", t.seed)
		}
		running.Go(func() error {
			values := draw(r.thresholds, t.seed)
			cpu, err := r.try(ctx, t, values)
			outcomes[i] = outcome{cpu: cpu, failed: err != nil}
			if err != nil && ctx.Err() == nil {
				r.report(ctx, t, values, err)
			}
			return nil
		})
	}
	if err := errors.Join(running.Wait(), ctx.Err()); err != nil {
		return err
	}
	return summarize(trials, outcomes)
}

// summarize prints how often each test has run, and returns an error if any has failed.
func summarize(trials []trial, outcomes []outcome) (err error) {
	fmt.Println(" runs failed   CPU s")
	for _, t := range tests {
		var runs, failures int
		var cpu time.Duration
		for i, o := range outcomes {
			if trials[i].test != t {
				continue
			}
			runs++
			cpu += o.cpu
			if o.failed {
				failures++
				err = errors.New("some tests have failed")
			}
		}
		if runs > 0 {
			fmt.Printf("%5d %6d %7.1f  %s\n", runs, failures, cpu.Seconds(), t.fullName())
		}
	}
	return err
}

// try runs a trial with the given values. An error includes the test's output.
func (r *runner) try(ctx context.Context, t trial, values []string) (cpu time.Duration, _ error) {
	binary := filepath.Join(r.binaries, path.Base(t.pkg.dir)+".test")
	cmd := exec.CommandContext(ctx, binary, "-test.v", "-test.short", "-test.timeout=20m", "-test.run=^"+t.name+"$")
	if n := t.pkg.cases; n > 0 {
		cmd.Args = append(cmd.Args, fmt.Sprint("-seeds=", n), fmt.Sprint("-first=", n*t.seed))
	}
	cmd.Dir = t.pkg.dir
	cmd.WaitDelay = time.Minute // a child of a failed test may still hold the pipe
	cmd.Env = append(cmd.Environ(), valuesVar+"="+strings.Join(values, " "),
		fmt.Sprint("TRIDENTD_TEST_SEEDS=", t.seed), "TRIDENTD_TEST_FULL=")
	out, err := cmd.CombinedOutput()
	if err == nil && !bytes.Contains(out, []byte("--- PASS: "+t.name+" ")) {
		err = errors.New("the test was skipped, or does not exist")
	}
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, out)
	}
	return cpuTime(cmd), err
}

func (r *runner) report(ctx context.Context, t trial, values []string, failure error) {
	if *reducing {
		values = reduce(values, func(fewer []string) bool {
			_, err := r.try(ctx, t, fewer)
			return err != nil && ctx.Err() == nil
		})
	}
	setting := fmt.Sprintf("%s='%s'", valuesVar, strings.Join(values, " "))
	command := fmt.Sprintf("go run ./scripts/shrink -first %d -run '%s$'", t.seed, t.fullName())
	fmt.Printf("FAILED: %s with seed %d: %v\n%s\nto repeat: %s\n", t.fullName(), t.seed, failure, setting, command)
}
