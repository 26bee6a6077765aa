package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// stranger is an account for which the service has no answer.
const stranger = "account-0"

// fickleService is a risk service that decides at random, and fails every twentieth request.
type fickleService struct {
	*httptest.Server
	seed               uint64
	requests, failures atomic.Int64
	approvals          sync.Map // whether each decision was an approval
}

type decision struct{ account, reference string }

func newFickleService(t *testing.T, seed uint64) *fickleService {
	s := &fickleService{seed: seed}
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	return s
}

func (s *fickleService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n := s.requests.Add(1)
	if n%20 == 2 {
		if s.failures.Add(1)%2 == 0 {
			w.Header().Set("Content-Length", "100") // the response breaks off
		} else {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return
	}
	random := rand.New(rand.NewPCG(s.seed, uint64(n)))
	verdicts := map[string]Verdict{}
	for _, account := range r.URL.Query()["account"] {
		v := Verdict{Approved: random.IntN(4) > 0, Reference: fmt.Sprint(account, "/", n)}
		s.approvals.Store(decision{account, v.Reference}, v.Approved)
		verdicts[account] = v
	}
	delete(verdicts, stranger)
	json.NewEncoder(w).Encode(verdicts)
}

// model generates payments. It chooses the outcome of each first, and then events that must lead to it, so it shares
// no logic with the pipeline.
type model struct {
	random   *rand.Rand
	now      time.Time
	payments []planned
	unsent   []delivery
}

type planned struct {
	id, account string
	cents       int64
	outcome     string // unless the service declines it
}

type delivery struct {
	at   time.Time
	line string
}

func newModel(seed uint64) *model {
	return &model{random: rand.New(rand.NewPCG(seed, 0)), now: time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)}
}

// story says when a payment is confirmed, counted from its reservation, and what becomes of it.
type story struct {
	confirmations []time.Duration
	outcome       string
}

var stories = []story{
	{nil, "released"},
	{[]time.Duration{time.Second}, "captured"}, // often overtakes the reservation
	{[]time.Duration{3 * time.Minute, 12 * time.Minute}, "captured"},
	{[]time.Duration{10 * time.Minute}, "captured"},
	{[]time.Duration{599 * time.Second, 601 * time.Second}, "captured"},
	{[]time.Duration{10*time.Minute + time.Millisecond}, "released"},
	{[]time.Duration{13 * time.Minute}, "released"},
}

// step begins n payments, advances event time by 20 seconds, and returns the events that arrive meanwhile.
func (m *model) step(n int) (lines []string) {
	for range n {
		m.begin(stories[m.random.IntN(len(stories))])
	}
	m.now = m.now.Add(20 * time.Second)
	slices.SortFunc(m.unsent, func(a, b delivery) int { return a.at.Compare(b.at) })
	for len(m.unsent) > 0 && m.unsent[0].at.Before(m.now) {
		lines = append(lines, m.unsent[0].line)
		m.unsent = m.unsent[1:]
	}
	return lines
}

func (m *model) begin(s story) {
	p := planned{
		id: fmt.Sprint("payment-", len(m.payments)), account: fmt.Sprint("account-", m.random.IntN(30)),
		cents: 1 + m.random.Int64N(10000), outcome: s.outcome,
	}
	m.payments = append(m.payments, p)
	m.schedule(m.now, fmt.Sprintf(`"id":%q,"kind":"reserve","account":%q,"cents":%d`, p.id, p.account, p.cents))
	for _, delay := range s.confirmations {
		m.schedule(m.now.Add(delay), fmt.Sprintf(`"id":%q,"kind":"confirm"`, p.id))
	}
}

// schedule makes an event arrive up to 30 seconds after its time. One in ten arrives twice.
func (m *model) schedule(at time.Time, fields string) {
	line := fmt.Sprintf(`{%s,"at":%q}`, fields, at.Format(time.RFC3339Nano))
	for range 1 + m.random.IntN(10)/9 {
		delay := time.Duration(m.random.Int64N(int64(30 * time.Second)))
		m.unsent = append(m.unsent, delivery{at.Add(delay), line})
	}
}

// rest returns the events that have not arrived yet.
func (m *model) rest() (lines []string) {
	for len(m.unsent) > 0 {
		lines = append(lines, m.step(0)...)
	}
	return lines
}

// check compares the books and the state, as JSON, with the plan. Any verdict that the service has given for a
// payment's account is valid, but all entries and the state must follow the same one.
func (m *model) check(service *fickleService, entries []Entry, state string) error {
	var rows []Entry
	if err := json.Unmarshal([]byte(state), &rows); err != nil {
		return err
	}
	stored := map[string]Entry{}
	for _, row := range rows {
		stored[row.ID] = row
	}
	booked := map[string][]Entry{}
	for _, e := range entries {
		booked[e.ID] = append(booked[e.ID], e)
	}
	if len(booked) != len(m.payments) {
		return fmt.Errorf("the books have %d payments, want %d", len(booked), len(m.payments))
	}
	for _, p := range m.payments {
		row := stored[p.id]
		approved, given := service.approvals.Load(decision{p.account, row.Reference})
		if !given && (p.account != stranger || row.Reference != "") {
			return fmt.Errorf("%+v has the verdict %q, which the service has not given", p, row.Reference)
		}
		statuses := []string{"declined"}
		if given && approved.(bool) {
			statuses = []string{"reserved", p.outcome}
		}
		var want []Entry
		for _, status := range statuses {
			want = append(want, Entry{p.id, status, p.account, p.cents, row.Reference})
		}
		if !slices.Equal(booked[p.id], want) || row.Status != statuses[len(statuses)-1] {
			return fmt.Errorf("%s is %s, with the entries %v, want %v", p.id, row.Status, booked[p.id], want)
		}
	}
	return nil
}

func appendLines(t *testing.T, path string, lines []string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	must(t, err)
	defer f.Close()
	for _, line := range lines {
		_, err := fmt.Fprintln(f, line)
		must(t, err)
	}
}

// Each run also changes to the second version halfway.
func TestResultsDoNotDependOnBatchBoundaries(t *testing.T) {
	for _, seed := range testenv.Seeds(t, 1) {
		for _, size := range []int64{1, 17, 1000} {
			m := newModel(seed)
			service := newFickleService(t, seed)
			books := newBooks(t)
			input := filepath.Join(t.TempDir(), "events.jsonl")
			data := t.TempDir()
			c := Config{Name: "checkout", Events: file.Paths(input), Risk: RiskService(service.URL).Ask, Books: books}
			c.Options = append(c.Options, engine.WithBatching(engine.Batching{MaxRecords: size}))
			for _, version := range []func(Config) *engine.Pipeline{Payments, PaymentsV2} {
				for range 50 {
					appendLines(t, input, m.step(1))
				}
				command(t, version(c), data, "run --until caught-up --listen off")
			}
			appendLines(t, input, m.rest())
			command(t, PaymentsV2(c), data, "run --until caught-up --drain --listen off")

			entries, err := books.Values(t.Context())
			must(t, err)
			state := command(t, PaymentsV2(c), data, "query payments --format json")
			if err := m.check(service, entries, state); err != nil {
				t.Errorf("batches of %d: %v", size, err)
			}
		}
	}
}

func TestExpiredTokenDeclinesNothing(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer service.Close()
	c := testConfig(t)
	c.Risk = RiskService(service.URL).Ask
	c.Options = append(c.Options, engine.OnBadRecord(engine.Skip))
	data := t.TempDir()
	err := engine.Run(t.Context(), Payments(c), engine.Options{DataDir: data, UntilCaughtUp: true})
	if err == nil || !strings.Contains(err.Error(), "401") {
		t.Fatalf("got %v, want the service's error", err)
	}

	c.Risk = demoRisk
	command(t, Payments(c), data, "run --until caught-up --listen off")
	rows := command(t, Payments(c), data, "query payments --format csv")
	if !strings.Contains(rows, "prompt,captured") {
		t.Errorf("the first payment is not captured:\n%s", rows)
	}
}

func TestTheURLOfTheService(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		json.NewEncoder(w).Encode(map[string]Verdict{"alice": {Reference: r.URL.RawQuery}})
	}))
	defer service.Close()
	verdicts, err := RiskService(service.URL+"?region=eu").Ask(t.Context(), []string{"alice"})
	must(t, err)
	if query := verdicts["alice"].Reference; query != "account=alice&region=eu" {
		t.Errorf("the service gets the query %q", query)
	}
	withoutScheme := RiskService(strings.TrimPrefix(service.URL, "http:"))
	if _, err := withoutScheme.Ask(t.Context(), nil); err == nil || engine.IsTransient(err) {
		t.Errorf("got %v, want an error that stops the run", err)
	}
}
