//go:build realsql

package waiting

import (
	"database/sql"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// windowed is a version of a pipeline whose view totals and sink results have the sum of each key and window.
type windowed struct {
	Shape    string // see groups
	Emit     string
	Expires  bool // the retention is a millisecond, so closed windows are gone by the next run
	Distinct bool // the sum is of distinct values, which gives the same results
	Factor   int  // multiplies the sum
	NoSink   bool
}

const sessionGap = 35

var groups = map[string]string{
	"tumble":     "(SELECT id, k, window_start AS since FROM invoices, tumble(at, interval '2 hours')) i",
	"hop":        "(SELECT id, k, window_start AS since FROM invoices, hop(at, interval '1 hour', interval '2 hours')) i",
	"date_trunc": "(SELECT *, date_trunc('hour', at) AS since FROM invoices) i",
	"sessions":   "(SELECT *, session_start(at, " + interval(sessionGap) + ") OVER (PARTITION BY k) AS since FROM invoices) i",
}

func (w windowed) sql() string {
	text := sqlSources + when(w.Expires, "SET window_retention = '1ms';") + `
CREATE MATERIALIZED VIEW paid AS SELECT count(*) n FROM payments;
CREATE MATERIALIZED VIEW totals ` + optional("WITH (emit = '%s')", w.Emit) + fmt.Sprintf(` AS
	SELECT k, since, sum(%s id) * %d AS total FROM %s GROUP BY k, since;`, when(w.Distinct, "DISTINCT"), w.Factor, groups[w.Shape])
	return text + when(!w.NoSink, `
CREATE TABLE results WITH (connector = 'sqlite', path = 'results/out.db', table = 'results', key = 'k, since', create_table = true)
	AS SELECT * FROM totals;`)
}

// showsOpen reports whether the view has the windows that are still open.
func (w windowed) showsOpen() bool {
	isPlainAggregate := w.Shape == "date_trunc" || w.Shape == "sessions" && w.Distinct
	return w.Emit == "updates" || w.Emit == "" && isPlainAggregate
}

type group struct {
	key   string
	since int
}

type total struct {
	sum   int64
	until int
}

// totalsOf returns the windows of some rounds.
func (w windowed) totalsOf(rounds []round) map[group]total {
	all := map[group]total{}
	sessionOf := map[string]group{}
	add := func(g group, e event, until int) { all[g] = total{all[g].sum + e.ID, until} }
	for _, r := range rounds {
		for _, e := range r.sides[0] {
			switch m := e.minute(); w.Shape {
			case "tumble":
				add(group{e.Key, m / 120 * 120}, e, m/120*120+120)
			case "hop":
				add(group{e.Key, m / 60 * 60}, e, m/60*60+120)
				add(group{e.Key, m/60*60 - 60}, e, m/60*60+60)
			case "date_trunc":
				add(group{e.Key, m / 60 * 60}, e, m/60*60+60)
			default:
				if g, ok := sessionOf[e.Key]; !ok || all[g].until <= m {
					sessionOf[e.Key] = group{e.Key, m}
				}
				add(sessionOf[e.Key], e, m+sessionGap)
			}
		}
	}
	return all
}

// drawWindowedEdit returns two versions that differ in one or two settings.
func drawWindowedEdit(r *rand.Rand) (was, is windowed) {
	emit := func() string { return oneOf(r, "updates", "updates", "final", "") }
	was = windowed{
		Shape: oneOf(r, slices.Sorted(maps.Keys(groups))...), Emit: emit(), Expires: toss(r), Distinct: rarely(r), Factor: 1, NoSink: rarely(r),
	}
	for is = was; is == was || was.Emit != "updates" && is.Emit != "updates" && was.Shape != "sessions"; {
		is = was
		for range oneOf(r, 1, 1, 2) {
			switch r.IntN(6) {
			case 0:
				is.Expires = !was.Expires
			case 1:
				is.Factor = -1
			case 2:
				is.NoSink = false
			case 3:
				is.Distinct = !was.Distinct
			default:
				is.Emit = emit()
			}
		}
	}
	return was, is
}

// TestRandomEditsOfEmit edits the option emit, the retention, the query or the readers of a view with windows, after some
// input has expired. It follows each offer. Unless the plan states a loss, the view and the sink must have the right
// rows. In any case the sink must lose none, and the view must forget the windows whose retention has ended.
func TestRandomEditsOfEmit(t *testing.T) {
	seeds := 4
	if testenv.Full() {
		seeds = 400
	}
	for _, seed := range testenv.Seeds(t, seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			e := windowedEdit{site: newSite(t), rounds: drawRounds(r, "sql")}
			e.was, e.is = drawWindowedEdit(r)
			e.run(r.IntN(roundsBefore+1), strings.Fields(oneOf(r, "", "", "--accept", "--rebuild all")))
		})
	}
}

type windowedEdit struct {
	*site
	was, is windowed
	rounds  []round
}

func (e windowedEdit) run(expired int, flags []string) {
	e.t.Logf("with %q and %d expired rounds\nwas %+v\nis  %+v", flags, expired, e.was, e.is)
	e.name, e.text = "billing.sql", e.was.sql()
	e.check(os.Mkdir(e.path("results"), 0o700))
	for n := range roundsBefore {
		e.readRound(e.was, n)
		if n < expired {
			e.expire()
		}
	}
	e.compare(e.was, roundsBefore, false)
	e.text = e.is.sql()
	for _, offer := range e.offers(flags) {
		e.restoring(func() { e.follow(offer) })
	}
}

// readRound reads a round. With a short retention, it then runs the pipeline until the view has no closed window.
func (e windowedEdit) readRound(w windowed, n int) {
	e.send(e.rounds[n].input())
	if !w.Expires || w.Emit != "updates" {
		return
	}
	totals := w.totalsOf(e.rounds[:n+1])
	isClosed := func(g group) bool { return totals[g].until <= e.rounds[n].until }
	for runs := 0; slices.ContainsFunc(slices.Collect(maps.Keys(e.view())), isClosed); runs++ {
		if runs == 3 { // each takes more than the retention
			e.t.Fatalf("after round %d, the view keeps closed windows: %v", n+1, e.view())
		}
		e.check(e.site.run())
	}
}

func (e windowedEdit) follow(offer changeplan.Offer) {
	before := e.sink(e.was)
	applied, err := e.planOf(offer.Args...)
	e.t.Logf("migrate %s\n%s", strings.Join(offer.Args, " "), applied.Table())
	e.check(err)
	beginsEmpty := e.was.Distinct != e.is.Distinct && slices.Equal(offer.Args, []string{"--accept"}) // it is another aggregate
	for n := roundsBefore; n < len(e.rounds); n++ {
		e.readRound(e.is, n)
		e.compare(e.is, n+1, len(applied.Losses) > 0 || beginsEmpty)
	}
	if e.was.Emit != "updates" && e.is.Emit != "updates" { // the sink is corrected like any other
		return
	}
	after := e.sink(e.is)
	for g := range before {
		if _, stays := after[g]; !stays {
			e.t.Errorf("the sink has lost %v", g)
		}
	}
}

// compare checks the view and the sink after some rounds. mayLack excuses the windows that began before the edit.
func (e windowedEdit) compare(w windowed, rounds int, mayLack bool) {
	watermark, edited := e.rounds[rounds-1].until, e.rounds[roundsBefore-1].until
	isEdited := rounds > roundsBefore
	view, sink, totals := e.view(), e.sink(w), w.totalsOf(e.rounds[:rounds])
	for g, want := range totals {
		isOpen, wasClosed := want.until > watermark, isEdited && want.until <= edited
		mayBeLost := mayLack && g.since <= edited+sessionGap
		// An accepted edit applies from now on, and so does a longer retention.
		mayBeOld := wasClosed && e.was.Factor != e.is.Factor
		mayBeGone := wasClosed && e.was.Expires
		check := func(name string, got map[group]int64, isDue, isOptional bool) {
			sum, has := got[g]
			isRight := sum == want.sum*int64(w.Factor) || mayBeOld && sum == want.sum
			if !mayBeLost && (has && (!isDue || !isRight) || !has && isDue && !isOptional) {
				e.t.Errorf("after round %d, %s has %v (%t) for %v, whose sum is %d until %d", rounds, name, sum, has, g, want.sum, want.until)
			}
		}
		isDue := !isOpen || w.showsOpen()
		forgets := w.Emit == "updates" && w.Expires && !isOpen
		check("the view", view, isDue && !forgets, mayBeGone && e.was.Emit == "updates" && w.Emit == "updates")
		wasWritten := isEdited && e.was.showsOpen() && !e.was.NoSink && g.since <= edited
		if !w.NoSink && (isDue || !wasWritten) { // an open window of the old version stays until it closes
			check("the sink", sink, isDue, wasClosed && e.was.NoSink && (e.was.Expires || w.Expires || !w.showsOpen()))
		}
	}
	for g := range view {
		if _, exists := totals[g]; !exists && !mayLack {
			e.t.Errorf("after round %d, the view has %v", rounds, g)
		}
	}
}

func groupOf(key string, since time.Time) group { return group{key, int(since.Sub(origin).Minutes())} }

func (e windowedEdit) view() map[group]int64 {
	all := map[group]int64{}
	for _, row := range e.query("SELECT replace(k, ' ', '_'), extract(epoch FROM since)::bigint, coalesce(total, 0)::bigint FROM totals") {
		var key string
		var since, sum int64
		_, err := fmt.Sscan(strings.ReplaceAll(row, ",", " "), &key, &since, &sum)
		e.check(err)
		all[groupOf(strings.ReplaceAll(key, "_", " "), time.Unix(since, 0))] = sum
	}
	return all
}

func (e windowedEdit) sink(w windowed) map[group]int64 {
	all := map[group]int64{}
	if w.NoSink {
		return all
	}
	db, err := sql.Open("sqlite", e.path("results/out.db"))
	e.check(err)
	defer db.Close()
	rows, err := db.Query("SELECT k, unixepoch(since), coalesce(total, 0) FROM results")
	e.check(err)
	defer rows.Close()
	for rows.Next() {
		var key string
		var since, sum int64
		e.check(rows.Scan(&key, &since, &sum))
		all[groupOf(key, time.Unix(since, 0))] = sum
	}
	e.check(rows.Err())
	return all
}

// Replaying the input under the longer retention would bring the forgotten windows back.
func TestANewReaderHasTheWindowsOfItsView(t *testing.T) {
	e := windowedEdit{site: newSite(t), rounds: drawRounds(rand.New(rand.NewPCG(1, 1)), "sql")}
	w := windowed{Shape: "tumble", Emit: "updates", Expires: true, Factor: 1, NoSink: true}
	e.name, e.text = "billing.sql", w.sql()
	e.readRound(w, 0)
	e.readRound(w, 1)
	w.Expires = false
	e.text = "SET window_retention = '7d';" + w.sql()
	e.readRound(w, 2)
	w.Expires = true
	const reader = "CREATE MATERIALIZED VIEW reader AS SELECT * FROM totals;"
	e.check(e.migrate(e.text + reader))
	e.expect("the reader", e.query("TABLE reader"), e.query("TABLE totals")...)

	// It has also learnt which of them are closed.
	e.text = w.sql() + reader
	e.readRound(w, 3)
	e.expect("the reader", e.query("TABLE reader"), e.query("TABLE totals")...)
}

func TestAnEditedLogOfOpenWindowsKeepsClosedOnes(t *testing.T) {
	version := func(having string) string {
		return sqlSources + `CREATE MATERIALIZED VIEW paid AS SELECT count(*) n FROM payments;
			CREATE TABLE results WITH (connector = 'file', dir = 'results', changes.op = 'op', emit = 'updates') AS
			SELECT k, sum(id) AS total FROM invoices, tumble(at, interval '1 hour') WHERE k <> 'tick' GROUP BY k, window_start ` + having
	}
	s := newSite(t)
	s.name, s.text = "billing.sql", version("")
	s.bill([]event{{1, "a", minute(0)}, {2, "a", minute(70)}, {5, "b", minute(71)}}, nil, 80)
	s.refuses(s.migrate(version("HAVING sum(id) > 2")), "may have forgotten")
	s.check(s.migrate(s.text, "--accept"))
	s.bill([]event{{6, "b", minute(90)}}, nil, 200)
	s.expect("the log", s.written("results", "op", "k", "total"),
		"insert a 1", "insert a 2", "insert b 5", "delete a 2", "delete b 5", "insert b 11")
}

func TestAMovedSinkWithOpenWindowsNeedsADecision(t *testing.T) {
	e := windowedEdit{site: newSite(t), rounds: drawRounds(rand.New(rand.NewPCG(1, 1)), "sql")}
	w := windowed{Shape: "tumble", Emit: "updates", Factor: 1}
	e.name, e.text = "billing.sql", strings.Replace(w.sql(), "table = 'results'", "table = 'former'", 1)
	e.check(os.Mkdir(e.path("results"), 0o700))
	e.readRound(w, 0)
	e.refuses(e.migrate(w.sql()), "only the windows that the pipeline still has")
	e.check(e.migrate(w.sql(), "--accept", "--rebuild", "results"))
	e.readRound(w, 1)
	e.compare(w, 2, false)
}
