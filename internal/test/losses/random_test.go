package losses

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// TestRandomChains edits chains of operators twice while their input expires, and follows the commands that are offered.
// Each view and sink must then have the rows of the model, unless the plan has stated a loss for that very view or sink.
// The first command must not lose what another one keeps.
//
// Every key has the customer k, and each round has new customers. So a loss excuses only the rows of earlier customers,
// and the next edit is checked with the later ones.
func TestRandomChains(t *testing.T) {
	t.Parallel()
	seeds := []uint64{1, 2, 3, 533} // an ordinary run always has the same ones
	if testenv.Full() || os.Getenv(testenv.SeedsVar) != "" {
		seeds = testenv.Seeds(t, 300)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 0))
			versions := drawVersions(r, 2)
			tr := newTrial(t, r, versions)
			tr.expireIf(!oneIn(r, 6))
			tr.sendRound()
			tr.standing = tr.runRound(tr.standing)
			for _, is := range versions[1:] {
				tr.expireIf(tr.expiries > 0 && oneIn(r, 2))
				tr.edit(is)
			}
		})
	}
}

// trial is a pipeline with its input.
type trial struct {
	*project
	rand   *rand.Rand
	design design
	rounds []round
	standing
	// losesCount has the recipients whose count the present edit removes.
	losesCount map[recipient]bool
	// addsFee says that the present edit adds a column to the table fees.
	addsFee bool
}

// standing has what is expected of each recipient.
type standing struct {
	expected map[recipient]expectation
	// excused is the last customer whose rows a stated loss may have affected.
	excused map[recipient]int
}

// newTrial runs the first round.
func newTrial(t *testing.T, r *rand.Rand, versions []design) *trial {
	first := versions[0]
	tr := &trial{project: newProject(t, "shop.sql", first.sql()), rand: r, design: first}
	t.Log("\n" + tr.text)
	tr.expected = map[recipient]expectation{}
	tr.excused = map[recipient]int{}
	for _, version := range versions {
		for _, r := range version.recipients() {
			tr.expected[r] = newExpectation(first.courseOf(r))
		}
	}
	for k := range (len(versions)+1)*newCustomers + 1 { // a row that came later might be looked up before it is read
		tr.send("fees", fmt.Sprintf(`{"k":%d,"fee0":%d,"fee1":%d}`, k, fee(k, 0), fee(k, 1)))
	}
	tr.sendRound()
	tr.standing = tr.runRound(tr.standing)
	return tr
}

const (
	regions      = 2
	newCustomers = 2 // in each round

	// A round is longer than any chain waits, and ends within windows. Its input is near its start and its end.
	roundMinutes = 467
	busyMinutes  = 80
)

var firstMinute = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

// sendRound draws a round, and writes it to the files.
func (tr *trial) sendRound() {
	start := len(tr.rounds) * roundMinutes
	next := round{orders: delivery{watermark: start + roundMinutes}}
	for k := 1; k <= (len(tr.rounds)+1)*newCustomers; k++ {
		times := []int{start + roundMinutes - busyMinutes}
		if k <= len(tr.rounds)*newCustomers { // a new one begins after all windows that an edit may leave incomplete
			times = append(times, start)
		}
		for _, since := range times {
			for i, minute := range tr.rand.Perm(busyMinutes)[:8] {
				// There are few ids, so that some orders are duplicates.
				r := record{id: 100*k + tr.rand.IntN(40), k: k, g: tr.rand.IntN(regions), v: 1 + tr.rand.IntN(50), at: since + minute}
				if i < 2 {
					next.payments = append(next.payments, r)
				} else {
					next.orders.rows = append(next.orders.rows, r)
				}
			}
		}
	}
	tr.rounds = append(tr.rounds, next)
	for source, rows := range map[string][]record{"orders": next.orders.rows, "payments": next.payments} {
		slices.SortStableFunc(rows, func(a, b record) int { return a.at - b.at })
		var lines []string
		tick := record{id: -len(tr.rounds), at: next.orders.watermark} // customer 0 only advances the watermark
		for _, r := range append(slices.Clip(rows), tick) {
			at := firstMinute.Add(time.Duration(r.at) * time.Minute)
			lines = append(lines, fmt.Sprintf(`{"id":%d,"k":%d,"g":%d,"v":%d,"at":%q}`, r.id, r.k, r.g, r.v, at.Format(time.RFC3339)))
		}
		tr.send(source, lines...)
	}
}

func (tr *trial) expireIf(expires bool) {
	if expires {
		tr.t.Logf("the input of %d rounds expires", len(tr.rounds))
		tr.expire("orders")
		tr.expire("payments")
	}
}

// edit continues with one of the commands for a design. It first follows the others on a copy of the store, except those
// that lose more than an earlier one.
func (tr *trial) edit(is design) {
	tr.t.Logf("\n%s", diff.Diff("was", []byte(tr.text), "is", []byte(is.sql())))
	tr.addsFee = is.readsSecondFee() && !tr.design.readsSecondFee()
	tr.design = is
	tr.text = is.sql()
	tr.losesCount = map[recipient]bool{}
	for r, e := range tr.expected {
		c := is.courseOf(r)
		tr.losesCount[r] = e.course.counts() && !c.counts()
		tr.expected[r] = e.edited(c, tr.rounds)
	}
	tr.sendRound()

	offers := tr.commands()
	if oneIn(tr.rand, 2) {
		offers = append(offers, tr.commands("--accept")...)
	}
	offers = tr.worthFollowing(offers)
	tr.checkFirst(offers[0], offers[1:])
	chosen := either(oneIn(tr.rand, 3), tr.rand.IntN(len(offers)), 0)
	for i, o := range offers {
		if i != chosen && !slices.ContainsFunc(offers[:i], func(earlier changeplan.Offer) bool { return tr.promisesMore(earlier, o) }) {
			tr.restoring(func() { tr.follow(o) })
		}
	}
	tr.standing = tr.follow(offers[chosen])
	if tr.t.Failed() {
		tr.t.FailNow()
	}
}

// commands returns those that the refusal of some decisions offers, or the decisions if they suffice.
func (tr *trial) commands(args ...string) []changeplan.Offer {
	status, out, errs := tr.execute("migrate", append([]string{"--dry-run", "--format", "plan-json"}, args...)...)
	var r report
	if err := json.Unmarshal([]byte(out), &r); err != nil || status != 0 && len(r.Offers) == 0 {
		tr.t.Fatalf("migrate %q exits with %d, and offers nothing:\n%s%s", args, status, out, errs)
	}
	if status == 0 {
		return []changeplan.Offer{{Args: args, Plan: &r.Plan}}
	}
	return r.Offers
}

// statesLoss reports whether a plan says that a recipient loses more than a count that the edit removes.
func (tr *trial) statesLoss(p *changeplan.Plan, r recipient) bool {
	return slices.ContainsFunc(p.Losses, func(l changeplan.Loss) bool {
		return l.Name == r.String() && (l.What != changeplan.Values || !tr.losesCount[r])
	})
}

// worthFollowing leaves out repeated commands.
func (tr *trial) worthFollowing(offers []changeplan.Offer) []changeplan.Offer {
	some := slices.Clip(offers[:1])
	for _, o := range offers[1:] {
		isRepeated := slices.ContainsFunc(some, func(other changeplan.Offer) bool { return slices.Equal(o.Args, other.Args) })
		if !isRepeated {
			some = append(some, o)
		}
	}
	return some
}

// promisesMore reports whether a command keeps all that another one keeps, and more.
func (tr *trial) promisesMore(a, b changeplan.Offer) (more bool) {
	for _, r := range tr.design.recipients() {
		if tr.statesLoss(a.Plan, r) && !tr.statesLoss(b.Plan, r) {
			return false
		}
		more = more || tr.statesLoss(b.Plan, r) && !tr.statesLoss(a.Plan, r)
	}
	return more
}

// checkFirst fails if the first command loses a recipient that another keeps. It tries the other offers, and commands
// that give up the other chains.
func (tr *trial) checkFirst(first changeplan.Offer, others []changeplan.Offer) {
	rivals := map[int][]changeplan.Offer{}
	for _, r := range tr.design.recipients() {
		if !tr.statesLoss(first.Plan, r) {
			continue
		}
		if rivals[r.chain] == nil {
			rivals[r.chain] = slices.Concat(others, tr.commands(tr.givingUpAllBut(r.chain)...))
		}
		if i := slices.IndexFunc(rivals[r.chain], func(o changeplan.Offer) bool { return !tr.statesLoss(o.Plan, r) }); i >= 0 {
			rival := rivals[r.chain][i]
			tr.t.Errorf("the first command %q loses %s, which %q keeps", first.Args, r, rival.Args)
			tr.restoring(func() { tr.follow(rival) })
			return
		}
	}
}

func (tr *trial) givingUpAllBut(chain int) []string {
	args := []string{"--accept"}
	if tr.addsFee {
		args = append(args, "--rebuild", "fees")
	}
	for _, r := range tr.design.recipients() {
		if r.chain != chain {
			args = append(args, "--start-empty", r.String())
		}
	}
	return args
}

// follow runs a command, and then the round that waits.
func (tr *trial) follow(o changeplan.Offer) standing {
	tr.t.Log("migrate", strings.Join(o.Args, " "))
	applied := tr.migrate(0, o.Args...)
	tr.t.Log("\n" + applied.Table())
	if !slices.Equal(applied.Losses, o.Losses) {
		tr.t.Errorf("it was offered with the losses %v", o.Losses)
	}
	excused := maps.Clone(tr.excused)
	for _, loser := range tr.design.recipients() {
		for r := range tr.expected {
			// A view that is added later can be computed from the stored rows of its chain, with the loss that those have.
			isAffected := r == loser || r.chain == loser.chain && !tr.design.has(r)
			if isAffected && tr.statesLoss(&applied.Plan, loser) {
				excused[r] = (len(tr.rounds) - 1) * newCustomers
			}
		}
	}
	return tr.runRound(standing{tr.expected, excused})
}

// runRound runs the pipeline on the last round. It returns the histories that agree with what the recipients then have.
func (tr *trial) runRound(before standing) standing {
	tr.run()
	after := standing{map[recipient]expectation{}, before.excused}
	for r, e := range before.expected {
		after.expected[r] = e.after(tr.rounds)
	}
	views := tr.viewRows()
	for _, r := range tr.design.recipients() {
		got := views[r.String()]
		if r.isSink {
			got = tr.sinkRows(r)
		}
		e := after.expected[r]
		var agreeing []history
		var nearest []string
		for _, h := range e.histories {
			switch d := differences(got, h.rows(e.course), before.excused[r]); {
			case d == nil:
				agreeing = append(agreeing, h)
			case nearest == nil || len(d) < len(nearest):
				nearest = d
			}
		}
		if agreeing == nil {
			tr.t.Errorf("after round %d, %s differs from the model in %d rows, and no loss excuses that:\n%s",
				len(tr.rounds), r, len(nearest), strings.Join(nearest[:min(len(nearest), 8)], "\n"))
			continue
		}
		after.expected[r] = expectation{e.course, agreeing}
	}
	return after
}

// tally says how often each row occurs. In a log of changes that can be negative.
type tally map[record]int

// differences compares the rows of the customers after a given one.
func differences(got tally, want []record, excused int) (lines []string) {
	excess := tally{}
	maps.Copy(excess, got)
	for _, r := range want {
		excess[r]--
	}
	for _, r := range slices.SortedFunc(maps.Keys(excess), compareRecords) {
		if excess[r] != 0 && r.k > excused {
			lines = append(lines, fmt.Sprintf("%+d of k=%d g=%d v=%d n=%d minute=%d", excess[r], r.k, r.g, r.v, r.n, r.at))
		}
	}
	return lines
}

// viewRows returns the rows of all views by their names.
func (tr *trial) viewRows() map[string]tally {
	views := map[string]tally{}
	var queries []string
	for _, r := range tr.design.recipients() {
		if !r.isSink {
			views[r.String()] = tally{}
			rest := either(r.isSummary, "n, NULL::timestamptz", "0, at")
			queries = append(queries, fmt.Sprintf("SELECT '%s', k, g, v, %s FROM (%s) s", r, rest, tr.design.selectAll(r)))
		}
	}
	for _, line := range tr.rows("SELECT * FROM (" + strings.Join(queries, " UNION ALL ") + ") s (name, k, g, v, n, at)") {
		cells := strings.Split(line, ",")
		views[cells[0]][tr.parse(cells[1:])]++
	}
	return views
}

// sinkRows returns the rows that a sink has written and not deleted.
func (tr *trial) sinkRows(r recipient) tally {
	rows := tally{}
	tr.check(filepath.WalkDir(filepath.Join(tr.dir, "out", r.String()), func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".jsonl" {
			return err
		}
		content, err := os.ReadFile(name)
		for line := range strings.Lines(string(content)) {
			var fields map[string]json.RawMessage
			tr.check(json.Unmarshal([]byte(line), &fields))
			var cells []string
			for _, column := range []string{"k", "g", "v", "n", "at"} {
				cells = append(cells, strings.Trim(string(fields[column]), `"`))
			}
			rows[tr.parse(cells)] += either(string(fields["op"]) == `"delete"`, -1, 1)
		}
		return err
	}))
	return rows
}

// parse reads the columns k, g, v, n and at. A null or missing one is 0.
func (tr *trial) parse(cells []string) (r record) {
	for i, field := range []*int{&r.k, &r.g, &r.v, &r.n, &r.at} {
		switch {
		case cells[i] == "" || cells[i] == "null":
		case field == &r.at:
			at, err := time.Parse(time.RFC3339, cells[i])
			tr.check(err)
			r.at = int(at.Sub(firstMinute).Minutes())
		default:
			n, err := strconv.Atoi(cells[i])
			tr.check(err)
			*field = n
		}
	}
	return r
}
