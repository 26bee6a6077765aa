package kafka

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
)

type change struct {
	ID      string
	Amount  float64
	topic   string
	at      time.Time
	deleted bool
}

func TestTargetSetsTombstonesTimestampsAndTopics(t *testing.T) {
	target := JSON(New("b:9092"), "out", func(c change) string { return c.ID }).
		DeleteIf(func(c change) bool { return c.deleted }).
		Timestamp(func(c change) time.Time { return c.at }).
		TopicBy(func(c change) string { return c.topic })
	encode := func(c change) (sink.Record, error) {
		r := sink.Record{Timestamp: 1}
		err := target.Encode(c, &r)
		return r, err
	}
	r, err := encode(change{ID: "a", Amount: 2, topic: "other", at: time.UnixMilli(7)})
	if err != nil || string(r.Value) != `{"id":"a","amount":2}` || r.Timestamp != 7 || r.Topic != "other" {
		t.Errorf("an update: %+v, %v", r, err)
	}
	r, err = encode(change{ID: "a", Amount: math.NaN(), deleted: true})
	if err != nil || string(r.Key) != "a" || r.Value != nil || r.Timestamp != sink.NoTimestamp {
		t.Errorf("a deletion: %+v, %v", r, err)
	}
	for want, c := range map[string]change{"not a valid topic name": {topic: "a/b"}, "before 1970": {at: time.Unix(-1, 0)}} {
		if _, err := encode(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", c, err, want)
		}
	}
	keyless := JSON[change, string](New("b:9092"), "out", nil).DeleteIf(func(change) bool { return true })
	if _, err := keyless.Open("p", "out", emitter.Env{}); err == nil || !strings.Contains(err.Error(), "needs a key") {
		t.Errorf("DeleteIf without a key: %v", err)
	}
}
