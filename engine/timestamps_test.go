package engine_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/window"
)

// closedMinutes sends the count of each closed minute to the watcher "out", as "minute:count".
func closedMinutes(seconds engine.Stream[int64]) {
	timed := seconds.EventTime(func(s int64) time.Time { return time.Unix(s, 0) }, 0)
	minutes := engine.GroupByWindow(timed, window.Tumbling(time.Minute), func(int64) string { return "all" }, "")
	closed := engine.Closed[int64](engine.Aggregate(minutes, "minutes", agg.Count[int64]("n")))
	enginetest.Watch(engine.Map(closed, func(r engine.Result[string, int64]) string {
		return strconv.Itoa(r.Window.Start.Minute()) + ":" + strconv.FormatInt(r.Value, 10)
	}), "out")
}

func TestEventTimeAfterParsing(t *testing.T) {
	p := engine.New("test", engine.OnBadRecord(engine.Skip))
	lines := engine.From(p, "in", gen.New(gen.Config{}), codec.String()).Filter(func(l string) bool { return l[0] != '#' })
	closedMinutes(engine.TryMap(engine.FlatMap(lines, strings.Fields), func(_ *engine.Batch, word string) (int64, error) {
		return strconv.ParseInt(word, 10, 64)
	}))
	r := enginetest.Run(t, p,
		enginetest.Input{"in": {"10 70 20", "# 500", "x"}}, // the comment must not close the second minute
		enginetest.Input{"in": {"80 30 120"}},
		enginetest.Input{},
	)
	for txid, want := range map[batch.Txid]string{1: "", 2: "0:2", 3: "1:2"} {
		if got := strings.Join(enginetest.Rows[string](r, "out", txid), " "); got != want {
			t.Errorf("batch %d has closed %q, want %q", txid, got, want)
		}
	}
	rejected := map[string]int64{}
	for _, row := range r.Rejected() {
		rejected[string(row.Kind)] = row.Offset
	}
	if len(rejected) != 2 || rejected["late"] != 3 {
		t.Errorf("the offsets of the rejected records are %v", rejected)
	}
}

func TestEventTimeCannotFollowOtherSteps(t *testing.T) {
	type stream = engine.Stream[int64]
	for name, step := range map[string]func(stream) stream{
		"shuffle": func(s stream) stream { return s.Shuffle(2).Filter(func(int64) bool { return true }) },
		"merge":   func(s stream) stream { return engine.Merge(s, s) },
	} {
		p := engine.New("test")
		closedMinutes(step(engine.From(p, "in", gen.New(gen.Config{}), codec.StdJSON[int64]())))
		if err := p.Validate(); err == nil || !strings.Contains(err.Error(), "only steps that map or filter") {
			t.Errorf("after a %s: %v", name, err)
		}
	}
}

func TestADecoderFunctionGetsTheWholeRecord(t *testing.T) {
	p := engine.New("test", engine.OnBadRecord(engine.Skip))
	closedMinutes(engine.From(p, "in", gen.New(gen.Config{}), codec.Func(func(r batch.Record) (int64, error) {
		if string(r.Key) != "k" || len(r.Headers) != 1 || string(r.Headers[0].Value) != "v" {
			return 0, errors.New("the key or the header is missing")
		}
		return r.Timestamp / 1000, nil
	})))
	at := func(key string, seconds int64) string {
		headers := []batch.Header{{Key: "h", Value: []byte("v")}}
		return enginetest.Record(batch.Record{Key: []byte(key), Timestamp: 1000 * seconds, Headers: headers})
	}
	r := enginetest.Run(t, p, enginetest.Input{"in": {at("k", 1), at("other", 2), at("k", 3), at("k", 60)}}, enginetest.Input{})
	if got := strings.Join(enginetest.Rows[string](r, "out", 2), " "); got != "0:2" || len(r.Rejected()) != 1 {
		t.Errorf("closed %q, rejected %v", got, r.Rejected())
	}
}
