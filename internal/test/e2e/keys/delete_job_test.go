package keys_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/pebblestate"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var origin = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

type order struct {
	Customer string    `json:"customer"`
	Item     string    `json:"item"`
	Amount   int64     `json:"amount"`
	At       time.Time `json:"at"`
}

func orderOf(customer string, amount int64) order {
	return order{Customer: customer, Item: fmt.Sprint("item ", amount), Amount: amount, At: origin}
}

func (o order) String() string { return string(must(json.Marshal(o))) }

// appendOrders adds to the job's file orders.jsonl.
func appendOrders(j *e2e.Job, orders ...order) {
	f := must(os.OpenFile(filepath.Join(j.Dir, "orders.jsonl"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
	defer f.Close()
	for _, o := range orders {
		must(fmt.Fprintln(f, o))
	}
}

// stateDelete runs the command, and returns all that it has printed.
func stateDelete(j *e2e.Job, wantCode int, args ...string) string {
	j.T.Helper()
	var out e2e.LockedBuffer
	args = append([]string{"state", "delete", j.File, "--data", j.Data, "--yes"}, args...)
	if code := daemon.Execute(j.T.Context(), args, &out, &out, j.Pipelines...); code != wantCode {
		j.T.Fatalf("%q: exit %d, want %d\n%s", args, code, wantCode, out.String())
	}
	return out.String()
}

func verify(j *e2e.Job) {
	j.T.Helper()
	j.Succeeds("replay", "--verify")
}

// statesWith lists the states of a stopped job that have a text in a key or a value.
func statesWith(j *e2e.Job, text string) (names []string) {
	db := must(pebblestate.Open(j.T.Context(), pebblestate.Options{Dir: j.Store(), Pipeline: j.Name}))
	defer db.Close()
	snap := must(db.Snapshot())
	defer snap.Close()
	for _, s := range must(snap.Schemas()) {
		for row, err := range snap.Scan(j.T.Context(), s.Name, nil, nil) {
			if bytes.Contains(slices.Concat(must(row.Key, err), row.Value), []byte(text)) {
				names = append(names, s.Name)
				break
			}
		}
	}
	return names
}

func wantNoTrace(j *e2e.Job, text string) {
	j.T.Helper()
	if left := statesWith(j, text); left != nil {
		j.T.Errorf("%s is still in %q", text, left)
	}
}

func TestRecipe(t *testing.T) {
	t.Parallel()
	s := &e2e.Terminal{T: t, Dir: t.TempDir()}
	s.FollowPage("docs/recipes/erase-a-person.md", "", s.Shell(nil))
	j := &e2e.Job{T: t, Name: "shop", Data: filepath.Join(s.Dir, "tridentd-data")}
	wantNoTrace(j, "ann@example.com")
	if statesWith(j, "bob@example.com") == nil {
		t.Error("the other customer is gone too")
	}
}
