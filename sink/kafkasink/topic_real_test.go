//go:build realkafka

package kafkasink

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
)

// configured returns a topic with the given settings.
func configured(t *testing.T, settings map[string]string) *topic {
	t.Helper()
	k := testenv.Kafka(t)
	return topicNamed(t, k, k.Topic(t, "sink", 1, settings))
}

// timed returns a batch of now with one record for each distance of a timestamp from now.
func timed(distances ...time.Duration) *sink.Output {
	now := time.Now().Truncate(time.Millisecond)
	var recs []sink.Record
	for _, d := range distances {
		r := value("v")
		r.Timestamp = now.Add(d).UnixMilli()
		recs = append(recs, r)
	}
	out := output(1, 1, recs...)
	out.Time = now
	return out
}

// refuses checks that the topic refuses a batch permanently, and returns the error.
func (p *topic) refuses(out *sink.Output, text string) *batch.Error {
	p.t.Helper()
	err := p.claimed(1).Prepare(p.t.Context(), out)
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Permanent || e.Code != batch.CodeBadRecord || !strings.Contains(e.Error(), text) {
		p.t.Fatalf("got %v, want a permanent error with %q", err, text)
	}
	return e
}

func (p *topic) doctorReports(level doctor.Level, text string) {
	p.t.Helper()
	all := Check(p.t.Context(), p.cfg)
	if !slices.ContainsFunc(all, func(f doctor.Finding) bool { return f.Level == level && strings.Contains(f.Text, text) }) {
		p.t.Errorf("no finding %q in %+v", text, all)
	}
}

func TestTimestampsAreMovedToTheNearestThatTheTopicKeeps(t *testing.T) {
	const day, century = 24 * time.Hour, 100 * 365 * 24 * time.Hour
	const before, after = "message.timestamp.before.max.ms", "message.timestamp.after.max.ms"
	times := []time.Duration{-century, -30 * day, -day, -40 * time.Second, 30 * time.Minute, day}
	epoch := time.Until(time.Unix(0, 0))
	for _, test := range []struct {
		settings       map[string]string
		floor, ceiling time.Duration
	}{
		{map[string]string{"retention.ms": "604800000"}, -126 * time.Hour, 54 * time.Minute},
		{map[string]string{"retention.ms": "3600000", "cleanup.policy": "compact,delete"}, -45 * time.Minute, 54 * time.Minute},
		{map[string]string{"retention.ms": "3600000", "cleanup.policy": "compact"}, epoch, 54 * time.Minute},
		{map[string]string{"retention.ms": "-1", after: "864000000"}, epoch, day},
		{map[string]string{"retention.ms": "3600000", before: "36000000"}, -45 * time.Minute, 54 * time.Minute},
		{map[string]string{before: "36000", after: "60000"}, -18 * time.Second, 54 * time.Second},
	} {
		test.settings["cleanup.policy"] = cmp.Or(test.settings["cleanup.policy"], "delete")
		c := newChanging(configured(t, test.settings))
		out := timed(times...)
		began := out.Time
		out.Time = began.Add(-10 * day) // the batch was recorded before an outage
		c.deliver(c.claimed(1), out)
		took := time.Since(began)
		records, err := c.Records(t.Context())
		must(t, err)
		if len(records) != len(times) || c.hasWarned("retention") {
			t.Fatalf("%v: a warning, or other records than were sent: %+v", test.settings, records)
		}
		for i, r := range records {
			got := time.UnixMilli(r.Timestamp).Sub(began)
			want := min(max(times[i], test.floor), test.ceiling)
			isRight := got == want
			if want == epoch {
				isRight = r.Timestamp == 0
			} else if want != times[i] { // the bound is relative to the time of the attempt
				isRight = want <= got && got <= want+took
			}
			if !isRight || i > 0 && r.Timestamp < records[i-1].Timestamp {
				t.Errorf("%v: the time %s has the timestamp %s, want %s", test.settings, times[i], got, want)
			}
		}
	}
}

func TestAnOldBatchTimestampIsRaised(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, plain bool) {
		p := configured(t, map[string]string{"message.timestamp.before.max.ms": "3600000"})
		p.screens(p.screener(plain), output(1, 1, value("a")))
		records, err := p.Records(t.Context())
		must(t, err)
		if age := time.Since(time.UnixMilli(records[0].Timestamp)); age < 30*time.Minute || age > time.Hour {
			t.Errorf("the record is %s old", age)
		}
	})
}

func TestRefusedTimestampsArePermanent(t *testing.T) {
	p := configured(t, nil)
	p.cfg.ExactTimestamps = true
	p.refuses(timed(24*time.Hour), "message.timestamp.after.max.ms")

	p = configured(t, map[string]string{"message.timestamp.before.max.ms": "3600000"})
	p.cfg.ExactTimestamps = true
	p.refuses(timed(-24*time.Hour), "message.timestamp.before.max.ms")
	p.doctorReports(doctor.Warn, "more than 1h0m0s old")
}

func TestCompactedTopicNeedsKeys(t *testing.T) {
	p := configured(t, map[string]string{"cleanup.policy": "compact"})
	keyless := sink.Record{Offset: 6, Timestamp: sink.NoTimestamp, Value: []byte("b")}
	if e := p.refuses(output(1, 1, value("a"), keyless), "has no key"); e.Offset != 6 {
		t.Errorf("the error names offset %d, want 6", e.Offset)
	}
	p.cfg.Keyless = true
	p.doctorReports(doctor.Error, "is compacted")

	// A user who may not describe the topic learns it from the broker.
	s := p.claimed(1).(*Sink)
	s.rules[p.name] = defaultRules
	err := s.Prepare(t.Context(), output(1, 1, keyless))
	if batch.KindOf(err) != batch.Permanent || !strings.Contains(err.Error(), "INVALID_RECORD") {
		t.Errorf("without the topic's settings: %v", err)
	}
}
