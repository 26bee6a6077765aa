package arrival

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/engine"
)

func ownersIn(p *engine.Pipeline, versions *topic) engine.Table[string, ping] {
	return engine.Latest(versions.stream(p, "versions").EventTime(timeOf, 0), "owners", deviceOf, "id").History(time.Hour)
}

// edit restarts the service with another pipeline, and waits until its sources are idle.
func (s *service) edit(pipeline func() *engine.Pipeline) {
	s.stop()
	s.pipeline = pipeline
	s.start()
	time.Sleep(2 * time.Minute)
}

func TestAFilledLookupInAQuietTableRepeatsNoAlert(t *testing.T) {
	for name, c := range map[string]struct {
		existed   bool
		migration engine.Migration
	}{
		// The plan cannot tell that no ping will wait again in the new lookup.
		"new": {false, engine.Migration{
			Name: "edit", Backfill: []string{"owned"}, Rebuild: []string{"deadlines"}, AcceptLoss: []string{"alerts"},
		}},
		"rebuilt": {true, engine.Migration{Name: "edit", Rebuild: []string{"owned", "deadlines"}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var in, versions topic
				var out alerts
				declare := func(looksUp bool, options ...engine.PipelineOption) *engine.Pipeline {
					p := engine.New("test", options...)
					owners := ownersIn(p, &versions)
					pings := in.stream(p, "pings").EventTime(timeOf, 0)
					if looksUp {
						pings = engine.LookupAsOf(pings, owners, "owned", deviceOf, func(p ping, _ *ping) ping { return p })
					}
					silentInEventTime(pings, &out)
					return p
				}
				send := func(device string) {
					in.send(0, device, time.Now())
					time.Sleep(2 * timeout)
				}
				began := time.Now()
				versions.send(0, "a", began.Add(-time.Minute))
				s := newService(t, func() *engine.Pipeline { return declare(c.existed) })
				send("a")
				send("b")
				send("c")
				expect(t, "alerts before the edit", out.devices(t), []string{"a", "b"})
				s.stop()
				in.send(0, "late", began)
				s.edit(func() *engine.Pipeline { return declare(true, engine.WithMigration(c.migration)) })
				send("d")
				expect(t, "alerts", out.devices(t), []string{"a", "b", "c", "late"})
				s.expectRisingWatermarks()
			})
		})
	}
}

// expectRisingWatermarks fails the test if a batch or a migration has lowered a watermark.
func (s *service) expectRisingWatermarks() {
	highest := map[string]int64{}
	for _, e := range s.entries() {
		for _, w := range e.Watermarks {
			if was, isKnown := highest[w.Source]; isKnown && w.Time < was {
				s.t.Errorf("txid %d lowers the watermark of %s", e.Txid, w.Source)
			}
			highest[w.Source] = w.Time
		}
	}
}

// The last batch before the edit advances the watermarks by more than the history, and leaves a timer due.
func TestANewReaderOfDueTimersFindsItsVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var in, versions topic
		var found alerts
		declare := func(looksUp bool, option engine.PipelineOption) *engine.Pipeline {
			p := engine.New("test", option)
			owners := ownersIn(p, &versions)
			pings := engine.GroupBy(in.stream(p, "pings").EventTime(timeOf, 0), deviceOf, "device")
			onPing := func(k *keyed, p ping) error { return setDeadline(k, p.At.Add(timeout)) }
			_, silent := engine.UpdateByKey(pings, "deadlines", onPing, engine.OnTimer(reportSilence))
			if looksUp {
				version := func(_ string, owner *ping) string { return owner.At.UTC().String() }
				silent = engine.LookupAsOf(silent, owners, "owned", strings.Clone, version)
			}
			engine.To(silent, "alerts", &found)
			return p
		}
		old := time.Now().Add(-10 * time.Hour).UTC()
		in.send(0, "a", old)
		versions.send(0, "a", old)
		s := newService(t, func() *engine.Pipeline {
			return declare(false, engine.WithBatching(engine.Batching{Interval: time.Hour}))
		})
		time.Sleep(time.Second)
		now := time.Now()
		for partition := range 2 {
			in.send(partition, "b", now)
			versions.send(partition, "a", now)
		}
		time.Sleep(time.Hour + time.Minute)
		expect(t, "batches before the edit", len(s.entries()), 2)
		expect(t, "lag of the table", now.Sub(s.watermark("versions")), 0)
		expect(t, "lag of the stream", now.Sub(s.watermark("pings")), 0)
		s.edit(func() *engine.Pipeline {
			m := engine.Migration{Name: "edit", Backfill: []string{"owned"}, AcceptLoss: []string{"alerts"}}
			return declare(true, engine.WithMigration(m))
		})
		expect(t, "versions found", found.devices(t), []string{old.String()})
	})
}
