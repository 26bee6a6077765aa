package engine

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

func TestEmbeddedLogNamesFieldsAndFunctions(t *testing.T) {
	var out bytes.Buffer
	check := func(to hclog.Logger, want ...string) {
		t.Helper()
		out.Reset()
		l := runLogger{to, phrase.Speller{Caller: cmdline.Program}}.With("pipeline", "p").Named("exec")
		l.Warn("outdated", "remedy", cmdline.Migrate.Run(), "record", "--data")
		l.Error("failed", "error", phrase.NewError(batch.Permanent, batch.CodeLockHeld, "", errors.New("held"), cmdline.Standby))
		for _, text := range append(want, "call admin.Migrate", "record=--data", "Options.Standby") {
			if !strings.Contains(out.String(), text) {
				t.Errorf("no %q in\n%s", text, &out)
			}
		}
	}
	check(hclog.New(&hclog.LoggerOptions{Output: &out}))
	check(SlogLogger(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{AddSource: true}))), "runlog_test.go")
}
