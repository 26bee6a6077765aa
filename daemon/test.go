package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/command"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/spec/spectest"
	"github.com/tridentd/tridentd/state"
)

// testFlags are the settings of test.
type testFlags struct {
	run    string
	format string
	checks spectest.Options
}

func testCommand(options spec.Options) *cobra.Command {
	var f testFlags
	cmd := &cobra.Command{
		Use:   "test FILE...",
		Short: "Run the tests of pipelines",
		Long: "test runs the tests in a pipeline's file and in NAME_test.yaml next to it. Name the test file to run only its tests.\n" +
			"Tests run on an in-memory store, need no server and write no file. The exit status is 1 if a test fails.",
		Example: "  tridentd test flights.yaml\n  tridentd test *_test.yaml --run late --deterministic",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := command.CheckFormat(f.format); err != nil {
				return err
			}
			if len(args) == 0 {
				return cmdline.UsageErrorf("name the file of a pipeline, or of its tests")
			}
			return f.test(cmd.Context(), args, options, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	command.FormatFlag(cmd, &f.format)
	cmd.Flags().StringVar(&f.run, "run", "", "run the tests whose names match this regular expression")
	cmd.Flags().BoolVar(&f.checks.Deterministic, "deterministic", false, "also run each test with different numbers of cores and batches in flight, and with a crash at every point; the results must be identical")
	cmd.Flags().BoolVar(&f.checks.Backlog, "backlog", false, "also run each test's records one by one, as one batch, "+
		"with each source ahead and in random batches; the final results must be equal")
	return cmd
}

// testSuite is a file with its tests.
type testSuite struct {
	file     string
	pipeline *spec.Pipeline
	tests    []*spec.Test
}

func (f *testFlags) test(ctx context.Context, files []string, options spec.Options, stdout, stderr io.Writer) error {
	pattern, err := regexp.Compile(f.run)
	if err != nil {
		return cmdline.UsageErrorf("--run: %w", err)
	}
	// Load all files first, so that their errors are reported before any test runs.
	var suites []testSuite
	var wrong []error
	for _, file := range files {
		p, tests, err := spec.LoadTests(file, options)
		if err == nil && len(tests) == 0 {
			err = errNoTests(file)
		}
		if err != nil {
			wrong = append(wrong, err)
			continue
		}
		suites = append(suites, testSuite{file, p, tests})
	}
	if len(wrong) > 0 {
		return cmdline.UsageError(errors.Join(wrong...))
	}
	report := &testReport{out: stdout, err: stderr}
	if f.format != command.FormatTable {
		report.rows = command.NewPrinter(f.format, stdout)
	}
	for _, s := range suites {
		for _, test := range s.tests {
			if !pattern.MatchString(test.Name) {
				continue
			}
			out, err := spectest.RunTest(ctx, s.pipeline, test, f.checks)
			if p, ok := errors.AsType[spec.Problem](err); ok {
				return cmdline.UsageError(p)
			}
			if err != nil {
				return err
			}
			if err := report.add(out); err != nil {
				return err
			}
		}
	}
	return report.end(pattern)
}

// testReport prints the outcomes of tests as they finish.
type testReport struct {
	out, err      io.Writer
	rows          command.Printer // nil in the table format
	tests, failed int
	took          time.Duration
}

var testColumns = []state.Column{
	{Name: "test", Type: "string"},
	{Name: "place", Type: "string"},
	{Name: "passed", Type: "bool"},
	{Name: "batches", Type: "int"},
	{Name: "records", Type: "int"},
	{Name: "seconds", Type: "float"},
	{Name: "failures", Type: "list"},
}

func (r *testReport) add(out *spectest.Outcome) error {
	first := r.tests == 0
	r.tests++
	r.took += out.Took
	if len(out.Failures) > 0 {
		r.failed++
	}
	for _, note := range out.Notes {
		fmt.Fprintf(r.err, "note: %s: %s\n", out.Test.Name, note)
	}
	if r.rows == nil {
		return r.print(out)
	}
	if first {
		if err := r.rows.Begin(0, testColumns); err != nil {
			return err
		}
	}
	var failures []value.Value
	for _, f := range out.Failures {
		failures = append(failures, value.StringOf(f))
	}
	return r.rows.Row([]value.Value{
		value.StringOf(out.Test.Name), value.StringOf(out.Test.Place), value.BoolOf(len(out.Failures) == 0),
		value.IntOf(int64(out.Batches)), value.IntOf(out.Records), value.FloatOf(out.Took.Seconds()), value.ListOf(failures),
	})
}

func (r *testReport) print(out *spectest.Outcome) error {
	if len(out.Failures) == 0 {
		_, err := fmt.Fprintf(r.out, "ok    %s: %s, %s\n", out.Test.Name, phrase.Count(int64(out.Batches), "batch", "batches"), phrase.Records(out.Records))
		return err
	}
	_, err := fmt.Fprintf(r.out, "FAIL  %s\n", out.Test.Name)
	for _, f := range out.Failures {
		if err == nil {
			_, err = fmt.Fprintf(r.out, "      %s\n", strings.ReplaceAll(f, "\n", "\n      "))
		}
	}
	return err
}

// end prints the summary, and returns an error if a test failed or none ran.
func (r *testReport) end(pattern *regexp.Regexp) error {
	if r.tests == 0 {
		return cmdline.UsageErrorf("--run %s: no test has such a name", pattern)
	}
	if r.rows != nil {
		if err := r.rows.End(); err != nil {
			return err
		}
	}
	if r.failed > 0 {
		return fmt.Errorf("%d of %s failed", r.failed, phrase.Count(int64(r.tests), "test", "tests"))
	}
	fmt.Fprintf(r.err, "%s passed\n", phrase.Count(int64(r.tests), "test", "tests"))
	return nil
}

func errNoTests(file string) error {
	if extension := filepath.Ext(file); strings.EqualFold(extension, ".sql") {
		return fmt.Errorf("%s has no tests: write some in %s_test.yaml", file, strings.TrimSuffix(file, extension))
	}
	return fmt.Errorf("%s has no tests: write some under tests, or in a file beside it", file)
}
