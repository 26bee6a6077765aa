package command

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/mattn/go-runewidth"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/state"
)

// defaultDoctorTimeout bounds the command doctor as a whole.
const defaultDoctorTimeout = 15 * time.Second

func doctorCommand(a *app) *cobra.Command {
	var data, format string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   a.help.usage("doctor"),
		Short: "Check every server that a pipeline uses, and suggest fixes",
		Long: "doctor checks every server that the pipeline names, its data directory and its files, and prints each finding\n" +
			"with a remedy. It changes nothing, except for a temporary probe node in ZooKeeper, and works while the\n" +
			"pipeline runs. It exits with status 1 if a finding is an error; warnings do not count.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := CheckFormat(format); err != nil {
				return err
			}
			if timeout <= 0 {
				return cmdline.UsageErrorf("--timeout %s: it must be positive", timeout)
			}
			findings, err := a.findings(cmd.Context(), args, data, timeout)
			if err != nil {
				return err
			}
			if err := printFindings(a.out, format, findings); err != nil {
				return err
			}
			return verdict(findings)
		},
	}
	a.dataFlag(cmd, &data)
	FormatFlag(cmd, &format)
	cmd.Flags().DurationVar(&timeout, "timeout", defaultDoctorTimeout, "time limit for all checks together; unfinished checks are reported")
	return cmd
}

// findings runs the checks here, or in the daemon that --server names.
func (c *catalog) findings(ctx context.Context, args []string, data string, timeout time.Duration) (all []doctor.Finding, _ error) {
	if c.client == nil {
		t, err := c.target(args, data)
		if err != nil {
			return nil, err
		}
		if err := t.TakeImport(ctx); err != nil {
			all = append(all, doctor.Of("the database's views", err))
		}
		return append(all, datadir.Examine(ctx, t, timeout)...), nil
	}
	if err := noArguments(args); err != nil {
		return nil, err
	}
	found, err := c.client.Findings(ctx)
	levels := map[string]doctor.Level{doctor.Warn.String(): doctor.Warn, doctor.Error.String(): doctor.Error}
	for _, f := range found {
		all = append(all, doctor.Finding{Level: levels[f.Level], Subject: f.Subject, Code: f.Code, Text: f.Text, Remedy: f.Remedy})
	}
	return all, err
}

// verdict returns an error if any finding has the level doctor.Error.
func verdict(findings []doctor.Finding) error {
	n := 0
	for _, f := range findings {
		if f.Level == doctor.Error {
			n++
		}
	}
	switch n {
	case 0:
		return nil
	case 1:
		return errors.New("1 error must be fixed")
	}
	return fmt.Errorf("%d errors must be fixed", n)
}

var findingColumns = []state.Column{
	{Name: "level", Type: "string"},
	{Name: "subject", Type: "string"},
	{Name: "code", Type: "string"},
	{Name: "text", Type: "string"},
	{Name: "remedy", Type: "string"},
}

func printFindings(w io.Writer, format string, findings []doctor.Finding) error {
	if format == FormatTable {
		return findingsTable(w, findings)
	}
	var table [][]value.Value
	for _, f := range findings {
		row := make([]value.Value, 0, len(findingColumns))
		for _, cell := range []string{f.Level.String(), f.Subject, string(f.Code), f.Text, f.Remedy} {
			row = append(row, value.StringOf(cell))
		}
		table = append(table, row)
	}
	return printRows(NewPrinter(format, w), findingColumns, table)
}

// findingsTable prints one line per finding: level, subject, text and remedy.
func findingsTable(w io.Writer, findings []doctor.Finding) error {
	width := 0
	for _, f := range findings {
		width = max(width, runewidth.StringWidth(printable(f.Subject)))
	}
	b := bufio.NewWriter(w)
	for _, f := range findings {
		subject := runewidth.FillRight(printable(f.Subject), width)
		fmt.Fprintf(b, "%-5s  %s  %s", f.Level, subject, printable(f.Text))
		if f.Remedy != "" {
			fmt.Fprintf(b, "   → %s", printable(f.Remedy))
		}
		b.WriteByte('\n') //nolint:errcheck // Flush reports it
	}
	return b.Flush()
}
