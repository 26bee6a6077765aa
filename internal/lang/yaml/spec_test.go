package yaml

import (
	"cmp"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
)

// TestEnvironmentArrivesAsItIs puts a value that YAML would read otherwise into a variable.
func TestEnvironmentArrivesAsItIs(t *testing.T) {
	const secret = `a: b #c "d"`
	p, err := Parse("p.yaml", []byte(`
pipeline: p
# ${NOPE}
sources:
  s:
    kafka: {brokers: ["localhost:9092"], topics: [t], sasl: {mechanism: PLAIN, user: "${T}", password: "${PW}"}}
    decode: string
streams:
  x: {from: s, steps: [{aggregate: {n: count()}}]}
`), pipeline.Options{Env: func(n string) (string, bool) {
		v, ok := map[string]string{"PW": secret, "T": "${PW}"}[n]
		return v, ok
	}})
	if err != nil {
		t.Fatal(err)
	}
	k := p.KafkaSources()[0].Config
	if k.SASL.Password != secret {
		t.Errorf("the password arrives as %q", k.SASL.Password)
	}
	if k.SASL.User != "${PW}" {
		t.Errorf("a variable's content is read again: %q", k.SASL.User)
	}
	if k.Group != "tridentd-p" {
		t.Errorf("group %q", k.Group)
	}
	if pl, err := p.Plan(); err != nil || strings.Contains(pl.Text+strings.Join(pl.Lines, ""), secret) {
		t.Errorf("a secret in the plan, or %v", err)
	}
}

// TestPlan looks at what a plan hands to the executor.
func TestPlan(t *testing.T) {
	p := parsed(t, `
pipeline: p
on_bad_record: skip
ledger: {changes: keep, retention: {age: 0s, size: 1GiB, batches: 9}, held: {age: 30d, size: 20GiB}}
savepoints: {to: /mnt/backup, every: 30m, keep: 3}
batch: {max_records: 7, max_bytes: 1MiB, max_pending: 2, interval: 1s, timeout: 1m, retries: {min: 1s, max: 2s, attempts: 3, for: 1d}}
sources:
  b:
    kafka: {brokers: ["localhost:9092"], topics: [t]}
    decode: json
    types: {at: timestamp}
    time: {field: at, lateness: 1h, idle: 2m, future: 3d}
    on_bad_record: stop
  a:
    kafka: {brokers: ["localhost:9092"], topics: [u]}
    decode: json
    types: {at: timestamp, f: float}
    time: {field: at}
streams:
  w:
    from: [b, a]
    steps:
      - window: {tumbling: 1d, offset: 1h, retention: 2d}
      - group_by: [k]
      - aggregate: {n: count(), m: max(at)}
        state: days
  v:
    from: b
    steps:
      - window: {tumbling: 1h}
      - aggregate: {n: count()}
  f:
    from: a
    steps:
      - aggregate: {s: sum(f)}
`)
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	want := plan.Limits{
		MaxRecords: 7, MaxBytes: 1 << 20, MaxPending: 2, Interval: time.Second, Timeout: time.Minute,
		Retry: plan.Retry{Min: time.Second, Max: 2 * time.Second, Attempts: 3, For: 24 * time.Hour},
	}
	if want := (plan.Ledger{Changes: true, MaxAge: -1, MaxBytes: 1 << 30, MaxBatches: 9, HeldAge: 30 * 24 * time.Hour, HeldBytes: 20 << 30}); pl.Ledger != want {
		t.Errorf("ledger %+v, want %+v", pl.Ledger, want)
	}
	if want := (plan.Savepoints{To: "/mnt/backup", Every: 30 * time.Minute, Keep: 3}); pl.Savepoints != want {
		t.Errorf("savepoints %+v, want %+v", pl.Savepoints, want)
	}
	if pl.Batch != want {
		t.Errorf("limits %+v, want %+v", pl.Batch, want)
	}
	if pl.Sources[0].ID != "a" || pl.Sources[1].ID != "b" {
		t.Fatalf("sources %s, %s: they go by name", pl.Sources[0].ID, pl.Sources[1].ID)
	}
	a, b := pl.Sources[0], pl.Sources[1]
	if a.OnBad != plan.Skip || b.OnBad != plan.Stop {
		t.Errorf("bad records: a %d, b %d", a.OnBad, b.OnBad)
	}
	if et := (plan.EventTime{Lateness: time.Hour, Idle: 2 * time.Minute, Future: 72 * time.Hour}); *b.Time != et {
		t.Errorf("event time of b: %+v", *b.Time)
	}
	if *a.Time != (plan.EventTime{LatenessUnset: true}) {
		t.Errorf("event time of a: %+v, defaults are the executor's", *a.Time)
	}
	for i, c := range []struct {
		name, state string
		mergeable   bool
		times       []int
		key         int
		size        time.Duration
	}{
		{"f", "f", false, nil, 0, 0},
		{"v", "v", true, []int{1}, 1, time.Hour},
		{"w", "days", true, []int{0, 1}, 2, 24 * time.Hour},
	} {
		e := pl.Exchanges[i]
		s := e.OwnState()
		if e.Name != c.name || s.Schema.Name != c.state || s.Mergeable != c.mergeable || len(s.Schema.Key) != c.key {
			t.Errorf("exchange %d: %s, state %s, mergeable %t, key %v", i, e.Name, s.Schema.Name, s.Mergeable, s.Schema.Key)
		}
		if len(s.TimeSources) != len(c.times) {
			t.Errorf("%s: time sources %v, want %v", c.name, s.TimeSources, c.times)
		}
		if c.size == 0 {
			if s.Schema.Window != nil {
				t.Errorf("%s: window %+v", c.name, s.Schema.Window)
			}
		} else if w := s.Schema.Window; w == nil || w.Size != int64(c.size) {
			t.Errorf("%s: window %+v", c.name, w)
		}
	}
	if w := pl.Exchanges[2].OwnState().Schema.Window; w.Offset != int64(time.Hour) || w.Retention != int64(48*time.Hour) {
		t.Errorf("window %+v", w)
	}
	if again, _ := p.Plan(); again == pl || again.Sources[0] == pl.Sources[0] {
		t.Error("two plans share what they are made of")
	}
}

// load is spec.Load for a file in YAML.
func load(path string, opts pipeline.Options) (*pipeline.Pipeline, error) {
	src, err := diag.ReadFile(path)
	if err != nil {
		return nil, err
	}
	opts.Dir = cmp.Or(opts.Dir, filepath.Dir(path))
	return Parse(path, src, opts)
}
