package losses

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/state/redisstate"
)

type wordCount struct {
	Word string
	N    int64
}

// counting is a pipeline in Go that counts words. Nothing contacts its cluster.
type counting struct {
	cluster *kafka.Cluster
	words   engine.Stream[string]
	counts  *engine.State[string]
}

func (c counting) updates() engine.Stream[wordCount] {
	return engine.Map(engine.Updates[int64](c.counts), func(r engine.Result[string, int64]) wordCount {
		return wordCount{r.Key, r.Value}
	})
}

// deployCounting returns the deployment after a start of that pipeline with some sinks.
func deployCounting(t *testing.T, was *migrate.Deployment, addSinks func(counting), m engine.Migration) (*migrate.Deployment, error) {
	t.Helper()
	var options []engine.PipelineOption
	if m.Name != "" {
		options = append(options, engine.WithMigration(m))
	}
	p := engine.New("p", options...)
	c := counting{cluster: kafka.New("127.0.0.1:1")}
	c.words = engine.From(p, "words", c.cluster.Topics("words"), codec.String())
	c.counts = engine.Aggregate(engine.GroupBy(c.words, strings.Clone), "counts", agg.Count[string]("n"))
	addSinks(c)
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	return migrate.Deploy(t.Context(), db, was, pl, func(string) {})
}

func TestWhatIsAddedInGoNeedsADecision(t *testing.T) {
	t.Parallel()
	wordOf := func(w wordCount) string { return w.Word }
	toTable := func(table string) func(counting) {
		return func(c counting) {
			engine.To(c.updates(), "out", sqlsink.SQLite[wordCount]("out.db", table, "word", "n").Key("word"))
		}
	}
	for name, c := range map[string]struct {
		before, after func(counting)
		startsEmpty   []string
	}{
		"a keyed topic of updates": {startsEmpty: []string{"out"}, after: func(c counting) {
			engine.To(c.updates(), "out", kafka.StdJSON(c.cluster, "out", wordOf))
		}},
		"a keyed topic of new values": {startsEmpty: []string{"out"}, after: func(c counting) {
			keyOf := func(r engine.Result[string, int64]) string { return r.Key }
			engine.To(engine.NewValues(engine.FromState[int64](c.counts)), "out", kafka.JSON(c.cluster, "out", keyOf))
		}},
		"a hash": {startsEmpty: []string{"out"}, after: func(c counting) {
			engine.To(c.updates(), "out", redisstate.Rows[wordCount](redisstate.Redis("redis://127.0.0.1:1").Key("out"), "word"))
		}},
		"another table": {startsEmpty: []string{"out"}, before: toTable("a"), after: toTable("b")},
		"a dedup": {startsEmpty: []string{"seen"}, after: func(c counting) {
			engine.To(engine.Dedup(c.words, "seen", strings.Clone), "out", kafka.JSON(c.cluster, "out", strings.Clone))
		}},
		"a topic without keys": {after: func(c counting) {
			engine.To(c.updates(), "out", kafka.JSON[wordCount, string](c.cluster, "out", nil))
		}},
		"a keyed topic of events": {after: func(c counting) {
			engine.To(c.words, "out", kafka.JSON(c.cluster, "out", strings.Clone))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if c.before == nil {
				c.before = func(counting) {}
			}
			was, err := deployCounting(t, nil, c.before, engine.Migration{})
			if err != nil {
				t.Fatal(err)
			}
			_, err = deployCounting(t, was, c.after, engine.Migration{})
			if isRefused := err != nil; isRefused != (c.startsEmpty != nil) {
				t.Fatalf("without a decision, the error is %v", err)
			}
			if err == nil {
				return
			}
			_, err = deployCounting(t, was, c.after, engine.Migration{Name: "m", StartEmpty: c.startsEmpty})
			if err != nil {
				t.Error(err)
			}
		})
	}
}

func TestARebuildInGoCorrectsASinkOfInsertedRows(t *testing.T) {
	t.Parallel()
	dir := newProject(t, "", "")
	dir.send("words", "a", "bb")
	run := func(shortest int, options ...engine.PipelineOption) {
		p := engine.New("p", options...)
		words := engine.From(p, "words", file.Paths(filepath.Join(dir.dir, "words-*")), codec.String())
		long := words.Filter(func(w string) bool { return len(w) >= shortest })
		rows := engine.Map(long, func(w string) wordCount { return wordCount{w, int64(shortest)} })
		table := sqlsink.SQLite[wordCount](filepath.Join(dir.dir, "out.db"), "t", "word", "n")
		engine.UpsertTo(engine.Inserts(rows), "out", table.Key("word").CreateTable())
		dir.check(engine.Run(t.Context(), p, engine.Options{DataDir: filepath.Join(dir.dir, "data"), UntilCaughtUp: true}))
	}
	run(1)
	run(2, engine.WithMigration(engine.Migration{Name: "m", Rebuild: []string{"out"}}))
	dir.expect("the table", dir.stored("SELECT word || n FROM t"), "bb2")
}
