package kafka

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/batch"
)

func TestRecreatedTopicOfAPatternStopsTheSource(t *testing.T) {
	t.Parallel()
	for _, when := range []string{"deleted while running", "deleted while stopped"} {
		t.Run(when, func(t *testing.T) {
			t.Parallel()
			c := fakeCluster(t, kfake.SeedTopics(1, "ev-a"))
			p := part("ev-a", 0)
			c.produce("ev-a", 0, "old")
			cfg := c.config()
			cfg.Pattern = "ev-.*"
			s := open(t, cfg)
			_, pos := s.read(p, 0, 1)
			c.remove("ev-a")
			if when == "deleted while stopped" {
				s.close()
				s = open(t, cfg, pos)
			}
			s.eventually("retirement", func() bool {
				s.mu.Lock()
				for _, known := range s.topics { // as if it had been missing for long enough
					known.missingSince = time.Unix(1, 0)
				}
				s.mu.Unlock()
				return len(s.Partitions()) == 0
			})
			if err := s.Err(); err != nil {
				t.Fatalf("a deleted topic is no error under a pattern: %v", err)
			}
			c.create("ev-a", 1, nil)
			s.eventually("failure", func() bool {
				if joined := s.Discovered(); joined != nil {
					t.Fatalf("%v joins although the store has a position for it", joined)
				}
				return s.Err() != nil
			})
			permanent(t, s.Err(), batch.CodeTopicChanged, p, pos.Identity)
		})
	}
}
