//go:build !record

package compat

import (
	"encoding/json"
	"strconv"
	"testing"
)

func TestAnAggregateThatIsAddedToAnUncorrectedStoreRetracts(t *testing.T) {
	t.Parallel()
	w := unpack(t, "f7d0d45/chained")
	w.grow(w.Pipeline, []byte("  users:\n    from: by_user\n    steps:\n      - aggregate: {n: count()}\n"))
	w.grow(w.Pipeline, []byte("migration: {name: users, backfill: users}\n"))
	w.resume()
	want := []row{{"n": json.RawMessage(strconv.Itoa(len(w.read("state by_user"))))}}
	if d := difference(w.read("state users"), want, nil); d != "" {
		t.Error(d)
	}
}

// The release has counted each update of by_user as a new row.
func TestAnUpgradeCorrectsAChainedAggregate(t *testing.T) {
	t.Parallel()
	w := unpack(t, "f7d0d45/chained")
	w.resume()
	users, rows := w.read("state by_user"), 0
	for _, user := range users {
		n, err := strconv.Atoi(string(user["rows"]))
		check(t, err)
		rows += n
	}
	want := []row{{"users": json.RawMessage(strconv.Itoa(len(users))), "rows": json.RawMessage(strconv.Itoa(rows))}}
	if d := difference(w.read("state all"), want, nil); d != "" {
		t.Error(d)
	}
	w.verify()
}
