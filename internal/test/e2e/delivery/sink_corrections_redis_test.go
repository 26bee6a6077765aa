//go:build realredis

package delivery_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// newHash returns the options of a sink, and a function that checks the fields of its hash.
func newHash(t *testing.T) (options string, has func(fields ...string)) {
	url, hash := "redis://"+testenv.Redis(t).Addr, testenv.Unique("north")
	db, err := redisdb.Open(url, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return fmt.Sprintf("connector = 'redis', url = '%s', hash = '%s'", url, hash), func(want ...string) {
		t.Helper()
		replies, err := db.Do(t.Context(), redisdb.Command{"HKEYS", hash})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, field := range replies[0].([]redisdb.Reply) {
			got = append(got, fmt.Sprintf("%s", field))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("the hash has the fields %q, want %q", got, want)
		}
	}
}

func TestTheKeyOfAHashIsCorrected(t *testing.T) {
	t.Parallel()
	options, has := newHash(t)
	e2e.CheckKeyCorrection(t, "", options, func(_ *e2e.Job, corrected bool) {
		if corrected {
			has(`["north","tea"]`)
		} else {
			has("jam", "tea")
		}
	})
}

func TestAWiderKeyInRedis(t *testing.T) {
	t.Parallel()
	one, oneHas := newHash(t)
	two, twoHas := newHash(t)
	e2e.WidenKeys(t, "", one, two)
	oneHas("4", "7")
	twoHas(`["4","south"]`, `["7","north"]`)
}
