// Package service holds pipelines with updaters, timers, calls and branches. It is a program written against the
// release: do not adapt it to later changes.
package service

import (
	"context"
	"os"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// century keeps limits in batch time from being reached, so that results do not depend on the date of the run.
const century = 36500 * 24 * time.Hour

// AnswerFile holds what the service answers now. Once it has changed, only the ledger has the earlier answers.
const AnswerFile = "answer.txt"

type answer struct{ Reference string }

// ask is the service. It has no answer for the key "unknown".
func ask(_ context.Context, keys []string) (map[string]answer, error) {
	text, err := os.ReadFile(AnswerFile)
	answers := map[string]answer{}
	for _, key := range keys {
		answers[key] = answer{Reference: key + " " + string(text)}
	}
	delete(answers, "unknown")
	return answers, err
}

func referenceOf(a *answer) string {
	if a == nil {
		return "none"
	}
	return a.Reference
}

type scan struct {
	Parcel int64
	Depot  string
	Alarms int // the number of timers to set
	At     time.Time
}

type rule struct {
	Depot string
	Fee   int64
	At    time.Time
}

type parcel struct {
	Deadline time.Time
	Fired    int64
}

type parcelKey = engine.Keyed[int64, parcel, time.Time]

func onScan(k *parcelKey, s scan) error {
	p, found := k.Value()
	if found {
		k.CancelTimer(p.Deadline)
	}
	p.Deadline = s.At.Add(30 * time.Minute)
	for i := range s.Alarms {
		k.SetTimer(p.Deadline.Add(time.Duration(i) * 10 * time.Second))
	}
	k.Set(p)
	return nil
}

func onDeadline(k *parcelKey, at time.Time) error {
	p, _ := k.Value()
	p.Fired++
	k.Set(p)
	k.Emit(at)
	return nil
}

// ReminderDelay is the batch time after which an urgent reminder fires. Any other waits for a century.
const ReminderDelay = 20 * time.Second

type reminder struct {
	User      string
	Urgent    bool
	Reference string
	Fired     int64
}

type reminderKey = engine.Keyed[string, reminder, string]

func onRequest(k *reminderKey, r reminder) error {
	k.Set(r)
	k.SetTimer(k.BatchTime().Add(century))
	if r.Urgent {
		k.SetTimer(k.BatchTime().Add(ReminderDelay))
	}
	return nil
}

func onReminder(k *reminderKey, _ time.Time) error {
	r, _ := k.Value()
	r.Fired++
	k.Set(r)
	return nil
}

// Deadlines has timers in event time and in batch time, a call, and an as-of lookup with a short history.
func Deadlines() *engine.Pipeline {
	p := engine.New("deadlines", engine.WithLedger(engine.Ledger{MaxAge: -1}))
	scans := engine.From(p, "scans", file.Paths("in/scans.jsonl"), codec.StdJSON[scan]()).
		EventTime(func(s scan) time.Time { return s.At }, time.Minute, engine.IdleAfter(century))
	byParcel := engine.GroupBy(scans, func(s scan) int64 { return s.Parcel }, "parcel")
	_, alarms := engine.UpdateByKey(byParcel, "parcels", onScan, engine.OnTimer(onDeadline))
	engine.Aggregate(engine.GroupBy(alarms, time.Time.Unix, "second"), "alarms",
		agg.SumOf("n", func(time.Time) int64 { return 1 }))

	depotOf := func(r rule) string { return r.Depot }
	rules := engine.From(p, "rules", file.Paths("in/rules.jsonl"), codec.StdJSON[rule]()).
		EventTime(func(r rule) time.Time { return r.At }, time.Minute, engine.IdleAfter(century))
	tariffs := engine.Latest(rules, "tariffs", depotOf, "key").History(time.Hour)
	applied := engine.LookupAsOf(scans, tariffs, "priced", func(s scan) string { return s.Depot },
		func(_ scan, r *rule) rule { return *r })
	engine.Aggregate(engine.GroupBy(applied, depotOf, "depot"), "fees",
		agg.SumOf("total", func(r rule) int64 { return r.Fee }))

	userOf := func(r reminder) string { return r.User }
	requests := engine.From(p, "requests", file.Paths("in/requests.jsonl"), codec.StdJSON[reminder]())
	requests = engine.Call(requests, "directory", userOf, ask, func(r reminder, a *answer) reminder {
		r.Reference = referenceOf(a)
		return r
	})
	engine.UpdateByKey(engine.GroupBy(requests, userOf, "key"), "reminders", onRequest, engine.OnTimerByBatch(onReminder))
	return p
}

type movement struct {
	ID        int64
	Account   string
	Cents     int64
	Reference string
}

type booking struct {
	ID        int64  `json:"id"`
	Status    string `json:"status"`
	Reference string `json:"reference"`
}

func book(k *engine.Keyed[string, int64, booking], m movement) error {
	balance, _ := k.Value()
	status := "declined"
	if balance+m.Cents >= 0 {
		status = "booked"
		k.Set(balance + m.Cents)
	}
	k.Emit(booking{ID: m.ID, Status: status, Reference: m.Reference})
	return nil
}

// Branches sends only deposits through a call, and merges them with the withdrawals. In the release, a batch's
// withdrawals overtake its deposits.
func Branches() *engine.Pipeline {
	p := engine.New("branches", engine.WithLedger(engine.Ledger{MaxAge: -1}))
	accountOf := func(m movement) string { return m.Account }
	movements := engine.From(p, "movements", file.Paths("in/movements.jsonl"), codec.StdJSON[movement]())
	deposits := movements.Filter(func(m movement) bool { return m.Cents > 0 })
	withdrawals := movements.Filter(func(m movement) bool { return m.Cents < 0 })
	checked := engine.Call(deposits, "risk", accountOf, ask, func(m movement, a *answer) movement {
		m.Reference = referenceOf(a)
		return m
	})
	merged := engine.Merge(checked, withdrawals)

	engine.Latest(merged, "last", accountOf, "key")
	_, bookings := engine.UpdateByKey(engine.GroupBy(merged, accountOf, "account"), "balances", book)
	engine.To(merged, "audit", filesink.JSON[movement]("out/audit"))
	engine.To(bookings, "bookings", sqlsink.SQLite[booking]("out.db", "bookings", "id", "status", "reference").Key("id"))
	return p
}

// Main runs the command line.
func Main() { cli.Main(Deadlines(), Branches()) }
