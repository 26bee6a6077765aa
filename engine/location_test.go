package engine_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
)

// nextLine returns the position of the line after its call.
func nextLine() string {
	_, _, line, _ := runtime.Caller(1)
	return fmt.Sprintf("location_test.go:%d", line+1)
}

// withoutSite removes the file and line from the cause of a panic.
func withoutSite(cause string) string {
	cause, _, _ = strings.Cut(cause, " (at ")
	return cause
}

func TestPanicNamesTheLineOfTheFunction(t *testing.T) {
	direct := nextLine()
	index := func(s string) string { return s[9:] }
	indirect := nextLine()
	library := func(s string) string { return strings.Repeat(s, -1) }
	for want, f := range map[string]func(string) string{
		" (at " + direct + ")":            index,
		", called from " + indirect + ")": library,
	} {
		p := engine.New("p")
		countWords(engine.Map(engine.From(p, "in", fileOf(t, "a\n"), codec.String()), f), "n")
		err := engine.Run(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestValidateNamesTheLineOfAWrongType(t *testing.T) {
	p := engine.New("p")
	counts := engine.Aggregate(engine.GroupBy(clicks(p), userOf), "n", agg.Count[click]("n"))
	at := nextLine()
	engine.Updates[string](counts)
	if err := p.Validate(); err == nil || !strings.HasSuffix(err.Error(), " (at "+at+")") {
		t.Errorf("got %v, want the position %s", err, at)
	}
}

func TestSlogLoggerNamesItsCallerAsTheSource(t *testing.T) {
	var out bytes.Buffer
	l := engine.SlogLogger(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{AddSource: true})))
	at := nextLine()
	l.With("a", 1).Info("hello")
	if !strings.Contains(out.String(), at) {
		t.Errorf("got %s, want the source %s", &out, at)
	}
}

func TestStartWarnsOfJSONTagsAndFieldsThatAreNotFollowed(t *testing.T) {
	type order struct {
		Amount   int `json:"amount_cents"`
		Customer string
		Note     string `json:",omitempty"`
	}
	const record = `{"amount":1,"CUSTOMER":"c"}` + "\n"
	p := engine.New("p", engine.OnBadRecord(engine.Skip))
	engine.To(engine.From(p, "snake", fileOf(t, record), codec.JSON[order]()), "a", filesink.StdJSON[order](t.TempDir()))
	engine.To(engine.From(p, "std", fileOf(t, record), codec.StdJSON[order]()), "b", filesink.JSON[order](t.TempDir()))
	var out bytes.Buffer
	log := engine.SlogLogger(slog.New(slog.NewTextHandler(&out, nil)))
	status := catchUp(t, p, engine.Options{DataDir: t.TempDir(), Logger: log})
	for subject, want := range map[string]bool{"source snake": true, "sink b": true, "source std": false, "sink a": false} {
		if strings.Contains(out.String(), subject+": field Amount") != want {
			t.Errorf("a warning about %s: want %t in\n%s", subject, want, &out)
		}
	}
	if len(status.Warnings) != 1 || !strings.HasPrefix(status.Warnings[0], "source std, field amount_cents: no record") {
		t.Errorf("warnings: %q", status.Warnings)
	}
}
