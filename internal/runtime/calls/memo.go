package calls

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// Memo keeps all answers in memory, so that a test can run the same batches into several stores and ask only once. The
// zero value is empty, and a nil Memo keeps nothing. It is safe for concurrent use.
type Memo struct {
	answers sync.Map // from question to []byte
}

type question struct {
	txid      batch.Txid
	call, key string
}

// MemoEntry is an answer in a [Memo].
type MemoEntry struct {
	Txid        batch.Txid
	Call        string
	Key, Answer []byte
}

// Entries returns the answers in no particular order.
func (m *Memo) Entries() (all []MemoEntry) {
	for key, answer := range m.answers.Range {
		q := key.(question)
		all = append(all, MemoEntry{q.txid, q.call, []byte(q.key), answer.([]byte)})
	}
	return all
}

// Add adds the answers of another memo.
func (m *Memo) Add(entries []MemoEntry) {
	for _, e := range entries {
		m.answers.Store(question{e.Txid, e.Call, string(e.Key)}, e.Answer)
	}
}

// ask is plan.Call.Ask, but sends only the keys that the memo lacks.
func (m *Memo) ask(ctx context.Context, call *plan.Call, txid batch.Txid, keys [][]byte) ([][]byte, error) {
	if m == nil {
		return call.Ask(ctx, keys)
	}
	known := func(key []byte) []byte {
		stored, _ := m.answers.Load(question{txid, call.Name, string(key)})
		answer, _ := stored.([]byte)
		return answer
	}
	missing := slices.DeleteFunc(slices.Clone(keys), func(key []byte) bool { return known(key) != nil })
	if len(missing) > 0 {
		answers, err := call.Ask(ctx, missing)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		for i, key := range missing {
			m.answers.LoadOrStore(question{txid, call.Name, string(key)}, answers[i])
		}
	}
	answers := make([][]byte, len(keys))
	for i, key := range keys {
		answers[i] = known(key)
	}
	return answers, nil
}
