package command

import (
	"errors"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

// NoArgs makes any positional argument a usage error.
func NoArgs(cmd *cobra.Command, args []string) error {
	return cmdline.UsageError(cobra.MaximumNArgs(0)(cmd, args))
}

func (a *app) dataFlag(cmd *cobra.Command, data *string) {
	where := a.help.choose("next to the file", "in the working directory")
	cmd.Flags().StringVar(data, "data", "", "parent of the pipelines' data directories (default: TRIDENTD_DATA_DIR, or tridentd-data "+where+")")
}

func timeoutFlag(cmd *cobra.Command, timeout *time.Duration) {
	cmd.Flags().DurationVar(timeout, "timeout", datadir.DefaultTimeout, "how long to wait for servers to respond")
}

// FormatFlag declares --format and --raw, which together set format.
func FormatFlag(cmd *cobra.Command, format *string) {
	cmd.Flags().StringVar(format, "format", FormatTable, "table, json or csv")
	raw := cmd.Flags().Bool("raw", false, "with --format csv: do not put ' before text that starts with =, +, - or @")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		switch {
		case *raw && *format == FormatCSV:
			*format = formatRawCSV
		case *raw:
			return cmdline.UsageErrorf("--raw needs --format csv")
		}
		return nil
	}
}

// CheckFormat validates the value of --format.
func CheckFormat(format string) error {
	switch format {
	case FormatTable, FormatJSON, FormatCSV, formatRawCSV:
		return nil
	}
	return cmdline.UsageErrorf("--format %q: expected table, json or csv", format)
}

// txidFlag is the value of a flag that takes a txid. It is nil until the flag is set.
type txidFlag struct{ txid *batch.Txid }

// String implements pflag.Value.
func (f *txidFlag) String() string {
	if f.txid == nil {
		return ""
	}
	return strconv.FormatUint(uint64(*f.txid), 10)
}

// Set implements pflag.Value.
func (f *txidFlag) Set(s string) error {
	n, err := strconv.ParseUint(s, 10, 63)
	if err != nil {
		return errors.New("not a valid txid: expected a non-negative integer")
	}
	f.txid = new(batch.Txid(n))
	return nil
}

// Type implements pflag.Value.
func (f *txidFlag) Type() string { return "int" }
