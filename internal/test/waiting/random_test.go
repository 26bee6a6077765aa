package waiting

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// fullSeeds is the number of seeds of a full run. It must not be less than coverageSeeds.
const fullSeeds = 1500

// TestRandomSettings edits an operator while rows wait in it, and after some of its input has expired. It runs each
// command that the refusal offers, on a copy of the store. The view totals and the sink results must then have what the
// plan of that command says: see verdict_test.go.
func TestRandomSettings(t *testing.T) {
	seeds := 3
	if testenv.Full() {
		seeds = fullSeeds
	}
	for _, seed := range testenv.Seeds(t, seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { drawTrial(seed).run(newSite(t)) })
	}
}

// trial is an edit with its input.
type trial struct {
	language string
	was, is  variant
	// rounds has the input. Its settings are not set.
	rounds []round
	// expired is the number of rounds whose input is gone at the edit.
	expired int
	// flags are the decisions with which the user tries first.
	flags []string
	// isReleased says that the last release has written the store.
	isReleased bool
}

// A trial has some rounds before its edit, and some after it.
const (
	roundsBefore = 2
	roundsAfter  = 2
	roundMinutes = 100
)

func drawTrial(seed uint64) *trial {
	r := rand.New(rand.NewPCG(seed, 0))
	tr := &trial{language: languages[seed%uint64(len(languages))], expired: r.IntN(roundsBefore + 1), isReleased: rarely(r)}
	tr.was, tr.is = drawEdit(r, tr.language)
	tr.flags = strings.Fields(oneOf(r, "", "", "--accept", "--accept", "--rebuild all", "--accept --rebuild totals"))
	tr.rounds = drawRounds(r, tr.language)
	lateness := oneOf(r, 0, 45, 130)
	early := oneOf(r, 0, 60, 60)
	tr.was = tr.was.withPanes(tr.language, lateness, early)
	tr.is = tr.is.withPanes(tr.language, oneOf(r, lateness, lateness, 0, 45), oneOf(r, early, 0, 120, 120))
	return tr
}

func drawRounds(r *rand.Rand, language string) (rounds []round) {
	var lastID int64
	for n := range roundsBefore + roundsAfter {
		next := round{until: (n + 1) * roundMinutes, inSQL: language == "sql"}
		if n == roundsBefore+roundsAfter-1 { // it releases all that waits
			next.until += 10 * roundMinutes
		}
		for side := range next.sides {
			for _, m := range slices.Sorted(slices.Values(r.Perm(roundMinutes - 1)[:20])) {
				lastID += 1 + r.Int64N(3)
				key := fmt.Sprint("key ", min(r.IntN(12), r.IntN(12)))
				next.sides[side] = append(next.sides[side], event{lastID, key, minute(n*roundMinutes + 1 + m)})
			}
			lastID++
			next.sides[side] = append(next.sides[side], event{lastID, tick, minute(next.until)})
		}
		rounds = append(rounds, next)
	}
	return rounds
}

func (v variant) String() string {
	text := v.name
	for _, name := range v.edited(variant{}) {
		text += fmt.Sprintf(", %s %v", name, reflect.ValueOf(v.settings).FieldByName(name))
	}
	return text
}

func (tr *trial) run(s *site) {
	s.t.Logf("in %s, with %q and %d expired rounds; released store: %t\nwas %s\nis  %s",
		tr.language, tr.flags, tr.expired, tr.isReleased, tr.was, tr.is)
	s.spell(tr.language, tr.was)
	for n, r := range tr.rounds[:roundsBefore] {
		s.send(r.input())
		if n < tr.expired {
			s.expire()
		}
	}
	verdict{trial: tr, site: s}.checkUnedited()
	if tr.isReleased {
		s.forgetSettings()
	}
	s.spell(tr.language, tr.is)
	for _, offer := range s.offers(tr.flags) {
		s.restoring(func() { tr.follow(s, offer) })
	}
}

// follow runs the command of an offer, and then the remaining input.
func (tr *trial) follow(s *site, offer changeplan.Offer) {
	applied, err := s.planOf(offer.Args...)
	s.t.Logf("migrate %s\n%s", strings.Join(offer.Args, " "), applied.Table())
	s.check(err)
	if !slices.Equal(applied.Losses, offer.Losses) {
		s.t.Errorf("it was offered with the losses %v", offer.Losses)
	}
	v := verdict{trial: tr, site: s, plan: &applied.Plan}
	v.tableOrigin = v.originOf(named("latest"))
	v.checkLosses()
	for n, r := range tr.rounds[roundsBefore:] {
		s.send(r.input())
		v.checkRows(roundsBefore + n + 1)
	}
}

func (r round) input() input {
	in := input{}
	for side, source := range []string{"invoices", "payments"} {
		for _, e := range r.sides[side] {
			in[source] = append(in[source], e)
		}
	}
	return in
}

// spell replaces the deployed version.
func (s *site) spell(language string, v variant) {
	s.name = "billing." + language
	switch language {
	case "go":
		s.program = v.program(s)
	case "yaml":
		s.text = v.yaml()
	default:
		s.text = v.sql()
	}
}

// report is the output of migrate in the format plan-json.
type report struct {
	changeplan.Plan
	Refusal string
	Offers  []changeplan.Offer
}

// planOf runs migrate. The error is that of the command.
func (s *site) planOf(flags ...string) (r report, _ error) {
	out, err := s.execute("migrate", append([]string{"--format", "plan-json"}, flags...)...)
	if out != "" {
		s.check(json.Unmarshal([]byte(out), &r))
	}
	return r, err
}

// offers returns the commands that the refusal of some decisions prints, or those decisions if they suffice.
func (s *site) offers(flags []string) []changeplan.Offer {
	s.t.Helper()
	r, err := s.planOf(append([]string{"--dry-run"}, flags...)...)
	if err == nil {
		return []changeplan.Offer{{Args: flags, Plan: &r.Plan}}
	}
	if len(r.Offers) == 0 {
		s.t.Fatalf("nothing is offered: %s", cmp.Or(r.Refusal, err.Error()))
	}
	return r.Offers
}

// restoring calls f, and then puts back the store, the output and the input as they were. The input files that existed
// stay the same ones.
func (s *site) restoring(f func()) {
	sizes := map[string]int64{}
	for _, path := range s.inputFiles() {
		info, err := os.Stat(path)
		s.check(err)
		sizes[path] = info.Size()
	}
	saved := s.t.TempDir()
	copied := []string{"data", "results"}
	for _, name := range copied {
		s.check(os.MkdirAll(s.path(name), 0o700))
		s.check(os.CopyFS(filepath.Join(saved, name), os.DirFS(s.path(name))))
	}
	f()
	for _, name := range copied {
		s.check(os.RemoveAll(s.path(name)))
		s.check(os.Rename(filepath.Join(saved, name), s.path(name)))
	}
	for _, path := range s.inputFiles() {
		if size, existed := sizes[path]; existed {
			s.check(os.Truncate(path, size))
		} else {
			s.check(os.Remove(path))
		}
	}
}
