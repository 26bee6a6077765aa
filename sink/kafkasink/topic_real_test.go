//go:build realkafka

package kafkasink

import (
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

func TestTimestampsTooFarAheadBecomeTheBatchTimestamp(t *testing.T) {
	const day = 24 * time.Hour
	sent := []time.Duration{-day, 30 * time.Minute, day}
	for limit, want := range map[string][]time.Duration{
		"":          {-day, 30 * time.Minute, 0},
		"60000":     {-day, 0, 0},
		"864000000": sent,
	} {
		settings := map[string]string{}
		if limit != "" {
			settings["message.timestamp.after.max.ms"] = limit
		}
		p, out := configured(t, settings), timed(sent...)
		p.deliver(p.claimed(1), out)
		recs, err := p.Records(t.Context())
		must(t, err)
		var got []time.Duration
		for _, r := range recs {
			got = append(got, time.UnixMilli(r.Timestamp).Sub(out.Time))
		}
		if !slices.Equal(got, want) {
			t.Errorf("limit %q: timestamps %v from the batch's, want %v", limit, got, want)
		}
	}
}

func TestRefusedTimestampsArePermanent(t *testing.T) {
	p := configured(t, nil)
	p.cfg.ExactTimestamps = true
	p.refuses(timed(24*time.Hour), "message.timestamp.after.max.ms")

	p = configured(t, map[string]string{"message.timestamp.before.max.ms": "3600000"})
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
