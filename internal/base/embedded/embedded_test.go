package embedded

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

func TestTextNamesFunctionsAndFields(t *testing.T) {
	for text, want := range map[string]string{
		remedy.StoreMissing: "pass the directory that holds the pipeline's data with Options.DataDir, or restore a " +
			"savepoint by calling admin.Restore with RestoreOptions.Replace; to recompute from what the sources still " +
			"hold, call engine.Start with Options.Fresh",
		"`tridentd offsets reset FILE --to 3 --topic a`": "admin.ResetOffsets with ResetOptions.To 3, ResetOptions.Topic a",
		"run tridentd migrate with --rebuild n":          "call admin.Migrate with MigrateOptions.Rebuild n",
		"run `tridentd offsets export FILE --to zk`":     "run `offsets export --to zk` through cli.Execute",
		"kafka-consumer-groups --delete a--data":         "kafka-consumer-groups --delete a--data",
	} {
		if got := Text(text); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestRemediesKeepsCausesAndTheErrorChain(t *testing.T) {
	inner := batch.NewError(batch.Permanent, batch.CodeBadRecord, "", fmt.Errorf("--data: %w", io.EOF), "set --fresh")
	const text = "--data: EOF (set Options.Fresh)"
	if e, ok := Remedies(inner).(*batch.Error); !ok || e.Error() != text {
		t.Errorf("got %v", e)
	}
	err := Remedies(errors.Join(io.ErrClosedPipe, inner))
	e, _ := errors.AsType[*batch.Error](err)
	if err.Error() != io.ErrClosedPipe.Error()+"\n"+text || e.Remedy != "set Options.Fresh" ||
		!errors.Is(err, io.EOF) || !errors.Is(err, io.ErrClosedPipe) || inner.Remedy != "set --fresh" {
		t.Errorf("got %v, with the remedy %q", err, e.Remedy)
	}
}
