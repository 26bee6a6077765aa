package engineonly

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

func TestAProgramWithALowerRevisionIsRefused(t *testing.T) {
	root := t.TempDir()
	in := filepath.Join(root, "words.txt")
	if err := os.WriteFile(in, []byte("a\nb\na\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(refusal string, options ...engine.PipelineOption) {
		t.Helper()
		p := engine.New("words", options...)
		words := engine.From(p, "in", file.Paths(in), codec.String())
		engine.Aggregate(engine.GroupBy(words, func(w string) string { return w }, "word"), "counts", agg.Count[string]("n"))
		err := engine.Run(t.Context(), p, engine.Options{DataDir: root, UntilCaughtUp: true})
		if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error()+batch.RemedyOf(err), refusal) {
			t.Fatalf("got %v, want the refusal %q", err, refusal)
		}
	}
	rebuild := engine.WithMigration(engine.Migration{Name: "again", Rebuild: []string{"counts"}, FromInput: true})
	run("")
	run("must be at least 1", engine.WithRevision(0))
	run("", engine.WithRevision(2))
	run("", engine.WithRevision(2))
	run("this version has no revision")
	run("use engine.WithRevision(3)", engine.WithRevision(1), rebuild)
	run("", engine.WithRevision(3), rebuild)
	run("the store has revision 3", engine.WithRevision(2))
}
