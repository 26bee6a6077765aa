//go:build realredis

package daemon_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestTheKeyOfAHashIsCorrected(t *testing.T) {
	t.Parallel()
	url, hash := "redis://"+testenv.Redis(t).Addr, testenv.Unique("north")
	db, err := redisdb.Open(url, "")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	options := fmt.Sprintf("connector = 'redis', url = '%s', hash = '%s'", url, hash)
	checkKeyCorrection(t, "", options, func(_ *job, corrected bool) {
		want := []string{"jam", "tea"}
		if corrected {
			want = []string{`["north","tea"]`}
		}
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
	})
}
