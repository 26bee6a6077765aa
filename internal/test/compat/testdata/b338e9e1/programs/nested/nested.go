// Package nested holds a pipeline whose states, keys and waiting rows are nested structs. It is a program written
// against the release: do not adapt it to later changes.
package nested

import (
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

// century keeps limits in batch time from being reached, so that results do not depend on the date of the run.
const century = 36500 * 24 * time.Hour

type money struct {
	Cents int64 `json:"cents"`
	Fee   int64 `json:"fee,omitempty"`
}

type transfer struct {
	ID      int64
	Bank    string
	Account string
	Amount  money
	Refund  *money
	Parts   []money
	At      time.Time
}

type receipt struct {
	ID      int64
	Charged money
	At      time.Time
}

type settled struct {
	Transfer transfer
	Receipt  receipt
}

type accountKey struct{ Bank, Account string }

type history struct {
	ByID    map[int64]money
	Scratch int64 `json:"-"`
}

type account struct {
	Balance money
	History history
}

func transferID(t transfer) int64          { return t.ID }
func receiptID(r receipt) int64            { return r.ID }
func settledID(s settled) int64            { return s.Transfer.ID }
func bankOf(t transfer) string             { return t.Bank }
func centsOf(t transfer) int64             { return t.Amount.Cents }
func accountOf(t transfer) accountKey      { return accountKey{t.Bank, t.Account} }
func settle(t transfer, r receipt) settled { return settled{t, r} }

func newAccount() account { return account{History: history{ByID: map[int64]money{}}} }

func book(a account, t transfer) account {
	a.Balance.Cents += t.Amount.Cents
	a.Balance.Fee += t.Amount.Fee
	a.History.ByID[t.ID] = t.Amount
	a.History.Scratch = t.ID
	return a
}

func bookByBank(_ *engine.Batch, transfers []transfer, banks *engine.KV[string, account]) error {
	for _, t := range transfers {
		a, found, err := banks.Get(t.Bank)
		if err != nil {
			return err
		}
		if !found {
			a = newAccount()
		}
		if err := banks.Set(t.Bank, book(a, t)); err != nil {
			return err
		}
	}
	return nil
}

// Payments matches transfers with their receipts, and keeps balances.
func Payments() *engine.Pipeline {
	p := engine.New("payments", engine.WithLedger(engine.Ledger{MaxAge: -1}))
	transfers := engine.From(p, "transfers", file.Paths("in/transfers.jsonl"), codec.StdJSON[transfer]()).
		EventTime(func(t transfer) time.Time { return t.At }, time.Hour, engine.IdleAfter(century))
	receipts := engine.From(p, "receipts", file.Paths("in/receipts.jsonl"), codec.StdJSON[receipt]()).
		EventTime(func(r receipt) time.Time { return r.At }, time.Hour, engine.IdleAfter(century))

	first := engine.Dedup(transfers, "first", transferID)
	engine.Aggregate(engine.GroupBy(first, accountOf), "accounts", agg.Fold("account", newAccount, book))
	engine.PartitionPersist(transfers, "banks", bookByBank, "bank")
	pairs := engine.Join(transfers, receipts, time.Hour, transferID, receiptID, settle).Name("waiting")
	engine.Latest(pairs, "settled", settledID, "key")

	current := engine.FromTable(engine.Latest(transfers, "current", transferID, "key"))
	matched := engine.JoinRows(current, engine.DedupLast(receipts, "last", receiptID), "matched",
		transferID, receiptID, settle)
	engine.AggregateRows(engine.AllRows(matched), "matched_totals",
		engine.Sum("cents", func(s settled) int64 { return s.Transfer.Amount.Cents }),
		engine.Sum("fees", func(s settled) int64 { return s.Receipt.Charged.Fee }))

	largest := engine.TopN(engine.GroupRows(current, bankOf, "bank"), "largest", 1, engine.Descending(centsOf))
	engine.AggregateRows(engine.AllRows(largest), "largest_totals",
		engine.Sum("fees", func(r engine.Ranked[transfer]) int64 { return r.Row.Amount.Fee }))
	return p
}

// Main runs the command line.
func Main() { cli.Main(Payments()) }
