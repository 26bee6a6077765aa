//go:build realkafka

package kafkasink

import (
	"crypto/rand"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// screener returns a claimed sink, with or without transactions.
func (p *topic) screener(plain bool) sink.Screener {
	if !plain {
		return p.claimed(1).(*Sink)
	}
	s, err := NewPlain(p.cfg)
	must(p.t, err)
	p.t.Cleanup(func() { s.Close(p.t.Context()) })
	return s
}

// screens delivers the records that the topic accepts, as the engine does, and checks that those at the positions want
// are refused and that the topic holds the others.
func (p *topic) screens(s sink.Screener, out *sink.Output, want ...int) {
	p.t.Helper()
	var got []int
	records := out.Parts[0].Records
	positions := make([]int, len(records))
	for i := range positions {
		positions[i] = i
	}
	for {
		refused, err := s.Screen(p.t.Context(), out, math.MaxInt)
		must(p.t, err)
		if len(refused) == 0 {
			break
		}
		for _, r := range slices.Backward(refused) {
			if !strings.Contains(r.Cause, p.name) {
				p.t.Errorf("the cause does not name the topic: %s", r.Cause)
			}
			got = append(got, positions[r.Index])
			records, positions = slices.Delete(records, r.Index, r.Index+1), slices.Delete(positions, r.Index, r.Index+1)
		}
		out.Parts[0].Records, out.Count = records, int64(len(records))
	}
	must(p.t, s.Commit(p.t.Context()))
	slices.Sort(got)
	if !slices.Equal(got, want) {
		p.t.Errorf("refused %v, want %v", got, want)
	}
	var values []string
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	p.holds(values...)
}

func noise(n int) sink.Record {
	var text strings.Builder
	for text.Len() < n {
		text.WriteString(rand.Text())
	}
	return value(text.String()[:n])
}

func inBothModes(t *testing.T, test func(t *testing.T, plain bool)) {
	for _, plain := range []bool{false, true} {
		t.Run(fmt.Sprint("plain=", plain), func(t *testing.T) { t.Parallel(); test(t, plain) })
	}
}

func TestLargeRecordsAreRefused(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, plain bool) {
		p := configured(t, map[string]string{"max.message.bytes": "5000"})
		const largest = 5000 - 71 // less a batch's header, the record's own, and its key
		records := []sink.Record{noise(1), noise(9000), noise(2 << 20), noise(largest + 1), noise(6000)}
		if !plain {
			records = append(records, noise(largest), noise(2)) // they fit only one by one
		}
		p.screens(p.screener(plain), output(1, 1, records...), 1, 2, 3, 4)
	})
}

func TestCompressedRecordsAreJudgedByTheBroker(t *testing.T) {
	t.Parallel()
	p := configured(t, map[string]string{"max.message.bytes": "5000"})
	p.cfg.Compression = "zstd"
	p.screens(p.screener(false), output(1, 1, noise(20_000), value(strings.Repeat("x", 90_000)), noise(9)), 0)
}

func TestSmallRecordsAreSentInPiecesThatFit(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, plain bool) {
		p := configured(t, map[string]string{"max.message.bytes": "5000"})
		var records []sink.Record
		for range 100 {
			records = append(records, noise(500))
		}
		s, out := p.screener(plain), output(1, 1, records...)
		if !plain {
			p.screens(s, out)
			return
		}
		p.deliver(s, out)
		got, err := p.Records(t.Context())
		must(t, err)
		if n := len(got) - len(records); n < 0 || !slices.EqualFunc(got[n:], records, func(a, b sink.Record) bool { return slices.Equal(a.Value, b.Value) }) {
			t.Errorf("the topic's %d records do not end with the batch", len(got))
		}
	})
}

func TestTimestampsAreRefused(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, plain bool) {
		p := configured(t, map[string]string{"message.timestamp.before.max.ms": "36000000"})
		p.cfg.ExactTimestamps = true
		distances := []time.Duration{0, 5 * time.Hour, 20 * time.Minute, 3 * time.Hour}
		want := []int{1, 3}
		for hours := 200; hours > 0; hours -= 3 {
			if hours > 10 {
				want = append(want, len(distances))
			}
			distances = append(distances, -time.Duration(hours)*time.Hour)
		}
		p.screens(p.screener(plain), timed(distances...), want...)
	})
}

func TestTimestampsAreJudgedByTheClockAfterAnOutage(t *testing.T) {
	t.Parallel()
	p := configured(t, map[string]string{"message.timestamp.before.max.ms": "36000000"})
	p.cfg.ExactTimestamps = true
	out := timed(-50*time.Hour, -time.Hour, -60*time.Hour, 0)
	out.Time = out.Time.Add(-100 * time.Hour)
	p.screens(p.screener(false), out, 0, 2)
}

func TestKeylessRecordsAreRefused(t *testing.T) {
	t.Parallel()
	keyless := sink.Record{Timestamp: sink.NoTimestamp, Value: []byte("none")}
	inBothModes(t, func(t *testing.T, plain bool) {
		p := configured(t, map[string]string{"cleanup.policy": "compact"})
		p.screens(p.screener(plain), output(1, 1, value("a"), keyless, value("b")), 1)
	})
	// A user who may not describe the topic learns it from the broker.
	p := configured(t, map[string]string{"cleanup.policy": "compact"})
	s := p.claimed(1).(*Sink)
	s.rules[p.name] = defaultRules
	p.screens(s, output(1, 1, value("a"), keyless, value("b"), value("c"), keyless), 1, 4)
}

func TestFaultOfTheSinkRefusesNoRecord(t *testing.T) {
	t.Parallel()
	stops := func(p *topic, r sink.Record) {
		t.Helper()
		refused, err := p.screener(false).Screen(t.Context(), output(1, 1, r), 10)
		if len(refused) > 0 || err == nil || batch.KindOf(err) != batch.Permanent {
			t.Errorf("%v, %v", refused, err)
		}
	}
	p := configured(t, map[string]string{"cleanup.policy": "compact"})
	p.cfg.Keyless = true
	stops(p, sink.Record{Timestamp: sink.NoTimestamp, Value: []byte("none")})
	routed := configured(t, nil)
	routed.cfg.Keyless, routed.cfg.Routed = true, true
	stops(routed, sink.Record{Topic: p.name, Timestamp: sink.NoTimestamp, Value: []byte("none")})
}

func TestNoRecordIsRefusedForAFormerSetting(t *testing.T) {
	t.Parallel()
	p := configured(t, nil)
	s := p.claimed(1).(*Sink)
	s.rules[p.name] = topicRules{known: true, compacted: true}
	p.screens(s, output(1, 1, sink.Record{Timestamp: sink.NoTimestamp, Value: []byte("none")}))
}
