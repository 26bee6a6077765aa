package command

import (
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/batch"
)

// logFormatFlag selects the format of the logs. With json, all that a command writes to standard error is JSON, one
// object on each line, because log collectors drop or mangle other lines.
const logFormatFlag = "log-format"

func newLogger(w io.Writer, level hclog.Level, asJSON bool) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Name: "tridentd", Level: level, Output: w, JSONFormat: asJSON,
		TimeFormat: "2006-01-02T15:04:05.000Z", TimeFn: func() time.Time { return time.Now().UTC() },
	})
}

// Messages returns the writer for what a run prints besides its logs, such as its progress and its summary. Each write
// must consist of whole lines. --log-level does not apply to them.
func (r *Runner) Messages(stderr io.Writer) io.Writer {
	if r.logFormat != FormatJSON {
		return stderr
	}
	return jsonLines{newLogger(stderr, hclog.Info, true)}
}

// jsonLines logs each line that is not blank.
type jsonLines struct{ log hclog.Logger }

func (j jsonLines) Write(b []byte) (int, error) {
	for line := range strings.Lines(string(b)) {
		line = strings.TrimSpace(line)
		if line != "" {
			j.log.Info(line)
		}
	}
	return len(b), nil
}

// logsJSON reports whether a command was asked for JSON logs. It reads the flag's variable itself, because a usage error
// ends a command before readVariables does that.
func logsJSON(cmd *cobra.Command) bool {
	f := cmd.Flags().Lookup(logFormatFlag)
	if f == nil {
		return false
	}
	if names := f.Annotations[environmentVariable]; !f.Changed && len(names) > 0 {
		return os.Getenv(names[0]) == FormatJSON
	}
	return f.Value.String() == FormatJSON
}

// logLastError logs the error that ends a command as one JSON object. text is the error as the user is to read it.
func logLastError(w io.Writer, text string, err error) {
	fields := []any{"exit_status", exitCode(err)}
	if e, ok := errors.AsType[*batch.Error](err); ok {
		fields = append(fields, "code", string(e.Code))
	}
	newLogger(w, hclog.Error, true).Error(text, fields...)
}
