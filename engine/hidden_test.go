package engine_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
)

func TestJSONSinksOmitHiddenFields(t *testing.T) {
	t.Parallel()
	type login struct {
		User  string
		Token string `json:"-"`
	}
	const line, table = `{"user":"u","token":"t"}` + "\n", "user,token\nu,t\n"
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "in"), []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
	p := engine.New("logins")
	logins := engine.From(p, "logins", file.Paths(filepath.Join(dir, "in")), codec.JSON[login]())
	engine.To(logins, "json", filesink.JSON[login](filepath.Join(dir, "json")))
	engine.To(logins, "csv", filesink.CSV[login](filepath.Join(dir, "csv")))
	if err := engine.Run(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true}); err != nil {
		t.Fatal(err)
	}
	for pattern, want := range map[string]string{"json/*.jsonl": `{"user":"u"}` + "\n", "csv/*.csv": table} {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil || len(paths) != 1 {
			t.Fatalf("%s: %v, %v", pattern, paths, err)
		}
		if got, err := os.ReadFile(paths[0]); err != nil || string(got) != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
