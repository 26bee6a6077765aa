package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/replay/replaytest"
	"github.com/tridentd/tridentd/sink/storesink/storetest"
)

func newBooks(t *testing.T) Books { return Books(filepath.Join(t.TempDir(), "books.bolt")) }

func testConfig(t *testing.T) Config {
	return Config{Name: "checkout", Events: file.Paths("data/events.jsonl"), Risk: demoRisk, Books: newBooks(t)}
}

// The service answers differently each time, but the test asks it once, and reuses the answers in its further runs.
func TestReplay(t *testing.T) {
	c := testConfig(t)
	c.Options = append(c.Options, engine.WithBatching(engine.Batching{MaxRecords: 3}))
	replaytest.Verify(t, func() *engine.Pipeline { return Payments(c) }, replaytest.Live{})
}

func TestReleaseAfterTenMinutes(t *testing.T) {
	reserve := `{"id":"a","kind":"reserve","account":"alice","cents":100,"at":"2025-05-01T12:00:00Z"}`
	deadline := time.Date(2025, 5, 1, 12, 10, 0, 0, time.UTC)
	r := enginetest.Run(t, Payments(testConfig(t)),
		enginetest.Input{"events": {reserve}},
		enginetest.AdvanceTo(deadline),
		enginetest.AdvanceTo(deadline.Add(time.Millisecond)),
	)
	before := enginetest.State[string, Payment](r.At(2), "payments")["a"]
	after := enginetest.State[string, Payment](r.At(3), "payments")["a"]
	if before.Status != "reserved" || after.Status != "released" {
		t.Errorf("the payment is %s at its deadline, and then %s", before.Status, after.Status)
	}
}

func TestInvalidEventsStopTheRun(t *testing.T) {
	for fields, want := range map[string]string{
		`"kind":"confirm"`:         "no id",
		`"id":"a","kind":"refund"`: "refund",
		`"id":"a","kind":"reserve","account":"alice","cents":-1`: "positive amount",
	} {
		event := `{` + fields + `,"at":"2025-05-01T12:00:00Z"}`
		_, err := enginetest.Try(t, Payments(testConfig(t)), enginetest.Input{"events": {event}})
		if batch.CodeOf(err) != batch.CodeBadRecord || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a bad record with %q", event, err, want)
		}
	}
}

func TestBooks(t *testing.T) {
	storetest.Run(t,
		func(t *testing.T) storetest.Store[Entry] { return newBooks(t) },
		func(n int) Entry { return Entry{ID: strconv.Itoa(n)} })
}

func TestSecondVersionKeepsRowsAndTimers(t *testing.T) {
	c := testConfig(t)
	data := t.TempDir()
	command(t, Payments(c), data, "run --until caught-up --listen off")

	c.Risk = func(context.Context, []string) (map[string]Verdict, error) { return nil, errors.New("asked again") }
	for _, step := range []struct{ flags, open string }{
		{"", "open,reserved,bob,150,0,"},
		{"--drain", "open,released,bob,0,0,"}, // fires the timer that the first version has set
	} {
		command(t, PaymentsV2(c), data, "run --until caught-up --listen off "+step.flags)
		rows := command(t, PaymentsV2(c), data, "query payments --format csv")
		for _, want := range []string{step.open, "prompt,captured,alice,0,1250,", "slow,released,bob,0,0,"} {
			if !strings.Contains(rows, want) {
				t.Errorf("no row begins with %s\n%s", want, rows)
			}
		}
	}
	command(t, PaymentsV2(c), data, "replay --verify")
}

// command runs one of the program's commands on a data directory, and returns its output.
func command(t *testing.T, p *engine.Pipeline, data, args string) string {
	t.Helper()
	var out, log strings.Builder
	if status := cli.Execute(t.Context(), append(strings.Fields(args), "--data", data), &out, &log, p); status != 0 {
		t.Fatalf("%s: exit status %d\n%s%s", args, status, &out, &log)
	}
	return out.String()
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
