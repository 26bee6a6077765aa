package yaml_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

type dayInUTC struct {
	Day time.Time `json:"day"`
	N   int64     `json:"n"`
}

type dayInParis struct {
	Day time.Time `json:"day" trident_zone:"Europe/Paris"`
	N   int64     `json:"n"`
}

func daysInGo[V any](path string, day func(V) time.Time) *engine.Pipeline {
	p := engine.New("p")
	engine.Capture(engine.From(p, "events", file.Paths(path), debezium.JSON[V]().Dates("day")), "days", day, "day")
	return p
}

// ignoringZones returns a pipeline as release 7c4376b5 ran it: with the text and the declarations of zoned, and the
// results of inUTC.
func ignoringZones(t *testing.T, zoned, inUTC *engine.Pipeline) *engine.Pipeline {
	t.Helper()
	declared, err := zoned.Plan()
	if err != nil {
		t.Fatal(err)
	}
	old, err := inUTC.Plan()
	if err != nil {
		t.Fatal(err)
	}
	source := &declared.Definition.Sources[0]
	source.Settings = slices.DeleteFunc(source.Settings, func(s plan.Setting) bool { return s.Name == cdc.ZoneSetting.Name })
	old.Text, old.Definition = declared.Text, declared.Definition
	return engine.Wrap(old)
}

// daysOnceShown returns the table as soon as a row has the number n.
func daysOnceShown[V any](t *testing.T, h *engine.Handle, n int64, number func(V) int64) map[time.Time]int64 {
	t.Helper()
	r, err := engine.NewReader[time.Time, V](h, "days")
	if err != nil {
		t.Fatal(err)
	}
	rows, shown := map[time.Time]int64{}, false
	for d, err := range r.Subscribe(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range d.Rows {
			rows[row.Key.UTC()], shown = number(row.Value), shown || number(row.Value) == n
		}
		if shown {
			break
		}
	}
	return rows
}

func TestStoreThatIgnoredAZoneIsCorrected(t *testing.T) {
	for front, build := range map[string]func(path string, zoned bool) *engine.Pipeline{
		"go": func(path string, zoned bool) *engine.Pipeline {
			if zoned {
				return daysInGo(path, func(d dayInParis) time.Time { return d.Day })
			}
			return daysInGo(path, func(d dayInUTC) time.Time { return d.Day })
		},
		"yaml": func(path string, zoned bool) *engine.Pipeline {
			day := map[bool]string{false: "timestamp", true: "{type: timestamp, zone: Europe/Paris}"}[zoned]
			return parsed(t, fmt.Sprintf(`
pipeline: p
sources:
  events: {file: {paths: [%q]}, decode: {debezium: {dates: [day]}}, types: {day: %s, n: int}}
states:
  days: {latest: {from: events, key: day}}
`, path, day))()
		},
	} {
		t.Run(front, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			path, options := filepath.Join(t.TempDir(), "events.jsonl"), engine.Options{DataDir: t.TempDir()}
			var events string
			var log strings.Builder
			options.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
			// set changes the only row, and runs a pipeline until it shows the change. It returns the table.
			set := func(p *engine.Pipeline, n int64) map[time.Time]int64 {
				events += fmt.Sprintf(`{"op":"u","after":{"day":1,"n":%d},"source":{"lsn":%[1]d}}`+"\n", n)
				must(os.WriteFile(path, []byte(events), 0o600))
				h, err := engine.Start(t.Context(), p, options)
				must(err)
				defer func() { h.Drain(); must(h.Wait()) }()
				if front == "go" {
					return daysOnceShown(t, h, n, func(d dayInUTC) int64 { return d.N })
				}
				return daysOnceShown(t, h, n, func(n int64) int64 { return n })
			}
			set(ignoringZones(t, build(path, true), build(path, false)), 1)
			aged.Store(t, filepath.Join(options.DataDir, "p"), "p", txstate.SemanticsStableDigests, nil)

			must(engine.Run(t.Context(), build(path, true), engine.Options{DataDir: options.DataDir, Logger: options.Logger, UntilCaughtUp: true}))
			got := fmt.Sprint(set(build(path, true), 2))
			if got != "map[1970-01-01 23:00:00 +0000 UTC:2]" {
				t.Errorf("after the upgrade the table is %s, and the log says %s", got, &log)
			}
		})
	}
}
