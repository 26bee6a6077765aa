//go:build realsql

package pgsource

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// A migration has locked b, and needs a while we wait for b.
func TestPublishingHoldsNoLockWhileItWaits(t *testing.T) {
	t.Parallel()
	f := ownFixture(t, time.Hour)
	f.sql("CREATE TABLE c (id int PRIMARY KEY)")
	c := receiver.Table{Source: "c", Name: "public.c", Columns: []string{"id"}, Key: []string{"id"}}
	for _, step := range []struct {
		tables []receiver.Table
		want   string
	}{{append(f.tables, c), "a b c"}, {[]receiver.Table{c}, "c"}} {
		f.tables = step.tables
		commit := f.begin("LOCK b IN SHARE MODE")
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		wait := f.runOnce(ctx)
		f.until(func() bool {
			return f.sql("SELECT count(*) FROM pg_locks WHERE relation = 'b'::regclass AND NOT granted") == "1"
		})
		commit("LOCK a NOWAIT")
		f.until(func() bool {
			return f.sql("SELECT string_agg(tablename, ' ' ORDER BY tablename) FROM pg_publication_tables") == step.want
		})
		stop()
		_ = wait() // it has been canceled
	}
}

func TestTheAdministratorsScriptHoldsNoLockWhileItWaits(t *testing.T) {
	t.Parallel()
	f := ownFixture(t, time.Hour)
	commit := f.begin("LOCK b IN SHARE MODE")
	administer := f.begin("COMMIT")
	var running sync.WaitGroup
	running.Go(func() { administer(Script(CreatePublication("p", []string{"a", "b"}))) })
	f.until(func() bool {
		return f.sql("SELECT count(*) FROM pg_locks WHERE relation = 'b'::regclass AND NOT granted") == "1"
	})
	commit("LOCK a NOWAIT")
	running.Wait()
	if got := f.sql("SELECT count(*) FROM pg_publication_tables WHERE pubname = 'p'"); got != "2" {
		t.Errorf("%s tables are published", got)
	}
}
