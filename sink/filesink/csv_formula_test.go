package filesink

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestCSVEscapesFormulasOrWarnsOnce(t *testing.T) {
	for _, c := range []struct {
		escape   bool
		want     string
		warnings int
	}{
		{false, "v\n=1+1\n\"@a,b\"\n-2\n-2.50\n", 1},
		{true, "v\n'=1+1\n\"'@a,b\"\n-2\n-2.50\n", 0},
	} {
		var log strings.Builder
		k, err := New(Config{
			Pipeline: "p", Sink: "out", Dir: t.TempDir(), Logger: hclog.New(&hclog.LoggerOptions{Output: &log}),
			Format: Format{Form: FormCSV, Columns: []Column{{Name: "v"}}, EscapeFormulas: c.escape},
		})
		must(t, err)
		_, err = k.Claim(t.Context(), 1)
		must(t, err)
		must(t, k.Prepare(t.Context(), out(1, 1, `{"v":"=1+1"}`, `{"v":"@a,b"}`, `{"v":-2}`, `{"v":"-2.50"}`)))
		must(t, k.Commit(t.Context()))
		if got := string(read(t, filepath.Join(k.cfg.Dir, "out-00000000000000000001.csv"))); got != c.want {
			t.Errorf("escape %t: %q", c.escape, got)
		}
		if n := strings.Count(log.String(), "escape_formulas"); n != c.warnings {
			t.Errorf("escape %t: %d warnings", c.escape, n)
		}
	}
}
