package notice

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

func newBoard(now *time.Time, fields ...string) (*Board, *strings.Builder) {
	log := new(strings.Builder)
	return New(Config{
		Plan:   &plan.Plan{Computation: plan.Computation{Sources: []*plan.Source{{ID: "in", Fields: plan.Fields{JSON: fields}}}}},
		Logger: hclog.New(&hclog.LoggerOptions{Output: log}), Now: func() time.Time { return *now }, Bounded: true,
	}), log
}

func reject(b *Board, cause string) {
	b.Rejected(plan.Origin{}, &plan.Rejected{Kind: plan.RejectBad, Step: "decode", Cause: cause}, false)
}

func TestRejectedRowsAreGroupedByCauseAndLoggedOnceAMinute(t *testing.T) {
	now := time.Unix(0, 0)
	b, log := newBoard(&now)
	for i := range 150 {
		reject(b, fmt.Sprintf(`field a1: "x %c" is not an int at byte %d`, 'a'+i%26, i))
		b.Committed()
		now = now.Add(time.Second)
	}
	if n := strings.Count(log.String(), "[WARN]"); n != 3 {
		t.Errorf("%d warnings in 150 s:\n%s", n, log)
	}
	reject(b, `field a2: "x" is not an int at byte 0`)
	b.Close()
	got, _ := b.Report()
	if len(got) != 2 || got[0].Count != 150 || got[1].Count != 1 || !strings.Contains(log.String(), "150 rows") {
		t.Errorf("%+v\n%s", got, log)
	}
}

func TestLateRowsHaveTheRemedyOfTheStallThatTheyCause(t *testing.T) {
	now := time.Unix(0, 0)
	b, log := newBoard(&now)
	stalls := map[string]string{"in": "correct the producer"}
	b.cfg.LateRemedies = func() map[string]string { return stalls }
	logLate := func(source string) string {
		log.Reset()
		now = now.Add(logEvery)
		b.Rejected(plan.Origin{Partition: batch.Partition{Source: source}}, &plan.Rejected{Kind: plan.RejectLate, Step: source}, false)
		b.Committed()
		return log.String()
	}
	if got := logLate("in"); !strings.Contains(got, "correct the producer") || strings.Contains(got, "lateness") {
		t.Errorf("during the stall: %s", got)
	}
	if got := logLate("other"); !strings.Contains(got, "lateness") {
		t.Errorf("another source: %s", got)
	}
	clear(stalls)
	if got, _ := b.Report(); !strings.Contains(got[0].Remedy, "lateness") {
		t.Errorf("after the stall: %+v", got)
	}
}

func TestTheNameOfARowIsNoPartOfItsCause(t *testing.T) {
	b, _ := newBoard(new(time.Time))
	for _, key := range []string{"a: b", "o'clock", strings.Repeat("k", maxCauseBytes)} {
		row := plan.NameRow("key "+key, plan.Rejected{Kind: plan.RejectBad, Cause: "division by zero"})
		b.Rejected(plan.Origin{}, &row, false)
	}
	if got, _ := b.Report(); len(got) != 1 || got[0].Count != 3 || got[0].Cause != "key a: b: division by zero" {
		t.Errorf("%+v", got)
	}
}

func TestTheNumberOfCausesIsBounded(t *testing.T) {
	b, _ := newBoard(new(time.Time))
	for i := range 200 {
		reject(b, strings.Repeat("x", i+1))
	}
	got, _ := b.Report()
	if len(got) != maxCauses+1 || got[0].Count != 200-maxCauses || !strings.HasPrefix(got[0].Cause, "various causes") {
		t.Errorf("%d causes, the first %+v", len(got), got[0])
	}
}

func TestOnlyAFieldThatNoRecordHasIsReported(t *testing.T) {
	b, _ := newBoard(new(time.Time), "a", "é", "geo.city", "flat.name", "city", "late")
	for _, doc := range []string{
		`{"a":null,"\u00e9":1,"geo":{"city":"city"}}`, "[1]", "\x00\x00\x00\x00\x07" + `{"flat.name":1}`, `{"late":1}`,
	} {
		b.Read(batch.Partition{Source: "in"}, &batch.Chunk{Records: []batch.Record{{Value: []byte(doc)}}}, nil)
	}
	b.Close()
	if _, got := b.Report(); len(got) != 1 || !strings.HasPrefix(got[0], "source in, field city: no record has it") {
		t.Errorf("%q", got)
	}
}

func TestWarningsAreCounted(t *testing.T) {
	b, _ := newBoard(new(time.Time))
	for _, subject := range []string{"a", "b", "a"} {
		b.Warn(plan.Warning{Subject: subject, Text: "odd"})
	}
	if _, got := b.Report(); strings.Join(got, "|") != "a: odd; reported 2 times|b: odd" {
		t.Errorf("%q", got)
	}
}
