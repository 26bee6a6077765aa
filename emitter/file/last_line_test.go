package file

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/emitter"
)

func TestABoundedRunWarnsOfALastLineThatWasJustWritten(t *testing.T) {
	for _, c := range []struct {
		text  string
		age   time.Duration
		warns bool
	}{
		{"1,100\n2,2", 0, true},
		{"1,100\n2,2", time.Hour, false},
		{"1,100\n2,250\n", 0, false},
		{"{}\n{\"n\":2}", 0, false},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "orders")
		put(t, path, c.text)
		if err := os.Chtimes(path, time.Time{}, time.Now().Add(-c.age)); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		em := open(t, dir, emitter.Lines, "orders")
		em.log = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
		r := mustBegin(t, em, nil)
		if _, err := em.Ends(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.take(part("orders"), 2)
		r.close()
		if strings.Contains(log.String(), "may be unfinished") != c.warns {
			t.Errorf("%q, written %s ago: the log has %q", c.text, c.age, log.String())
		}
	}
}
