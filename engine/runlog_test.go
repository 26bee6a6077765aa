package engine

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
)

func TestEmbeddedLogNamesFieldsAndFunctions(t *testing.T) {
	var out bytes.Buffer
	check := func(to hclog.Logger, want ...string) {
		t.Helper()
		out.Reset()
		l := runLogger{Logger: to, embedded: true}.With("pipeline", "p").Named("exec")
		l.Warn("start with --fresh", "remedy", "run tridentd migrate", "record", "--data")
		l.Error("failed", "error", batch.NewError(batch.Permanent, batch.CodeLockHeld, "", errors.New("held"), "use --standby"))
		for _, text := range append(want, "Options.Fresh", "call admin.Migrate", "record=--data", "Options.Standby") {
			if !strings.Contains(out.String(), text) {
				t.Errorf("no %q in\n%s", text, &out)
			}
		}
	}
	check(hclog.New(&hclog.LoggerOptions{Output: &out}))
	check(SlogLogger(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{AddSource: true}))), "runlog_test.go")
}
