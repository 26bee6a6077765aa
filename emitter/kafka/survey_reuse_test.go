package kafka

import (
	"testing"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/reuse"
)

func TestSurveysShareAClient(t *testing.T) {
	c := fakeCluster(t)
	cfg := c.config()
	cfg.Topics, cfg.Pattern = nil, "in-.*"
	var pool reuse.Pool
	pool.Open()
	defer pool.Close()
	// survey adds a topic, which the next survey must find. It returns the client that has been kept.
	survey := func(topic string) reuse.Conn {
		t.Helper()
		c.create(topic, 1, nil)
		c.produce(topic, 0, numbered("v", 3)...)
		all, err := Survey(reuse.NewContext(t.Context(), &pool), cfg, "s", emitter.Env{}, emitter.SurveyQuery{})
		if err != nil {
			t.Fatal(err)
		}
		if last := all[len(all)-1]; last.Topic != topic || last.End != 3 {
			t.Fatalf("the last partition is %+v", last)
		}
		kept := pool.Take(surveyKey("s"))
		pool.Put(surveyKey("s"), kept)
		return kept
	}
	first := survey("in-a")
	if survey("in-b") != first {
		t.Error("the second survey has made its own client")
	}
	first.Close()
	if survey("in-c") == first {
		t.Error("a broken client has been kept")
	}
}
