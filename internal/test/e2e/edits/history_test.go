package edits

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// The oracle for history is what a query has answered when that txid was the last one.
func TestHistoryReachesAcrossEdits(t *testing.T) {
	t.Parallel()
	seeds := 1
	if testenv.Full() {
		seeds = 20
	}
	chosen := testenv.Share(t, 2)
	for i, l := range []dialect{sqlDialect, yamlDialect, goDialect} {
		for j, keeps := range []bool{false, true} {
			if !chosen(i + j) {
				continue
			}
			for _, seed := range testenv.Seeds(t, seeds) {
				t.Run(fmt.Sprint(l.name, "/keeps=", keeps, "/", seed), func(t *testing.T) {
					t.Parallel()
					c := newChronicle(t, l, keeps, seed)
					for range 5 {
						c.edit()
						c.feed()
					}
					if keeps { // so that a replay would fail
						c.Removes(filepath.Join(c.Dir, "orders.jsonl"))
					}
					for _, view := range slices.Sorted(maps.Keys(c.views)) {
						c.checkQueries(view)
					}
					c.checkExplanation()
					c.checkDiff()
				})
			}
		}
	}
}

// chronicle edits a pipeline at random, and remembers what its views have held. It never edits the view revenue.
type chronicle struct {
	*e2e.Job
	dialect
	rand   *rand.Rand
	keeps  bool
	orders int
	views  map[string]int // the fewest units that an order needs to count, by view
	// edited has the last txid that has added, edited or rebuilt a view, and seen has its rows at some txids.
	edited map[string]int64
	seen   map[string]map[int64][]string
	txids  []int64
}

func newChronicle(t *testing.T, l dialect, keeps bool, seed uint64) *chronicle {
	c := &chronicle{
		Job: l.newJob(t), dialect: l, rand: rand.New(rand.NewPCG(seed, 0)), keeps: keeps,
		views: map[string]int{"revenue": 0}, edited: map[string]int64{}, seen: map[string]map[int64][]string{},
	}
	c.Put("weights.csv", e2e.Lines("item,weight", "0,1", "1,2", "2,3"))
	c.Put("items.jsonl", "")
	for _, view := range l.others {
		if c.rand.IntN(2) == 0 {
			c.views[view] = 0
		}
	}
	c.write(c)
	c.feed()
	c.feed()
	return c
}

func (c *chronicle) append(file string, record any) {
	f, err := os.OpenFile(filepath.Join(c.Dir, file), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		c.T.Fatal(err)
	}
	defer f.Close()
	if err := json.NewEncoder(f).Encode(record); err != nil {
		c.T.Fatal(err)
	}
}

// feed runs some orders, of which the first is always that of c0.
func (c *chronicle) feed() {
	for i := range 4 {
		c.orders++
		at := opening.Add(time.Duration(c.orders) * 11 * time.Minute)
		customer := fmt.Sprint("c", c.rand.IntN(1+i))
		c.append("orders.jsonl", order{ID: c.orders, Customer: customer, Units: 1 + c.rand.IntN(5), Item: c.rand.IntN(3), At: at})
	}
	c.append("items.jsonl", map[string]int{"item": c.rand.IntN(3), "weight": c.rand.IntN(9)})
	c.Run(0)
	txid := c.CommittedTxid()
	c.txids = append(c.txids, txid)
	for view := range c.views {
		if c.seen[view] == nil {
			c.seen[view] = map[int64][]string{}
		}
		c.seen[view][txid] = c.Rows(view)
	}
}

// edit adds, changes, rebuilds or removes a view.
func (c *chronicle) edit() {
	view := c.others[c.rand.IntN(len(c.others))]
	_, exists := c.views[view]
	flags := []string{"--rebuild", view}
	isEdited := true
	switch kind := c.rand.IntN(3); {
	case !exists:
		c.views[view] = 0
		flags[0] = "--backfill"
	case kind == 0:
		c.views[view]++
	case kind == 1:
		delete(c.views, view)
		flags[0] = "--drop"
	default:
		isEdited = false
	}
	c.T.Log(flags, c.views)
	c.write(c)
	if c.startMigrates && isEdited && flags[0] != "--drop" {
		c.Run(0)
	} else {
		c.Succeeds(append([]string{"migrate"}, flags...)...)
	}
	c.edited[view] = c.CommittedTxid()
}

// checkQueries reads a view at each txid. Only a view that was edited may lack history, and must then say where it begins.
func (c *chronicle) checkQueries(view string) {
	for _, txid := range c.txids {
		code, out, errs := c.Command("query", view, "--format", "csv", "--at-txid", fmt.Sprint(txid))
		want, existed := c.seen[view][txid]
		mayLack := txid < c.edited[view]
		switch got := strings.Fields(out); {
		case code != 0 && mayLack:
			if existed && !strings.Contains(errs, "code=file_missing") {
				c.Tells(errs, view+" begins at txid ")
			}
		case code != 0:
			c.T.Errorf("%s at txid %d: %s", view, txid, errs)
		case !slices.Equal(got[1:], want):
			c.T.Errorf("%s at txid %d: %q, want %q", view, txid, got[1:], want)
		}
	}
}

func explanationOf(j *e2e.Job, view, key string) (x server.Explanation) {
	if err := json.Unmarshal([]byte(j.Succeeds("explain", view, key, "--format", "json")), &x); err != nil {
		j.T.Fatal(err)
	}
	return x
}

// checkExplanation compares the changes of c0's revenue with the rows that were seen.
func (c *chronicle) checkExplanation() {
	x := explanationOf(c.Job, "revenue", "c0")
	if x.From != 1 || x.Begins != "" || (x.Method == "changes") != c.keeps {
		c.T.Errorf("explain begins at txid %d (%s), by the method %s", x.From, x.Begins, x.Method)
	}
	for _, txid := range c.txids {
		i := slices.IndexFunc(x.Changes, func(change server.RowChange) bool { return int64(change.Txid) <= txid })
		if want := c.seen["revenue"][txid][0]; i < 0 || "c0,"+string(x.Changes[i].After[0]) != want {
			c.T.Errorf("explain lacks %s at txid %d: %+v", want, txid, x.Changes)
		}
	}
}

// checkDiff compares two txids that have edits between them and after them.
func (c *chronicle) checkDiff() {
	from := c.txids[0]
	to := c.txids[len(c.txids)-2]
	was := strings.TrimPrefix(c.seen["revenue"][from][0], "c0,")
	now := strings.TrimPrefix(c.seen["revenue"][to][0], "c0,")
	c.Tells(c.Succeeds("diff", "revenue", fmt.Sprint(from), fmt.Sprint(to), "--format", "csv"), "changed,c0,"+was+","+now+"\n")
	if c.name == sqlDialect.name {
		const query = "SELECT total FROM revenue WHERE customer = 'c0'"
		c.Tells(c.Succeeds("query", "--sql", query, "--at-txid", fmt.Sprint(from), "--format", "csv"), "total\n"+was+"\n")
	}
}
