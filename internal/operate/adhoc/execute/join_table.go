package execute

import "github.com/tridentd/tridentd/internal/base/keytable"

// hashTable holds encoded rows by key. The rows of a key keep their order.
type hashTable struct {
	account
	keys     keytable.Table
	keyBytes int
	chains   []chain // by key
	rows     []tableRow
	data     []byte
}

// chain has the first and the last row of a key.
type chain struct{ first, last int32 }

type tableRow struct {
	end       int   // in data
	key, next int32 // -1 for none
	matched   bool
}

func (t *hashTable) clear() {
	if t.release() {
		*t = hashTable{account: t.account}
	}
	t.keys.Reset()
	t.keyBytes = 0
	t.chains = t.chains[:0]
	t.rows = t.rows[:0]
	t.data = t.data[:0]
}

// size estimates the memory of the table.
func (t *hashTable) size() int {
	const perKey, perRow = 64, 24
	return t.keyBytes + perKey*len(t.chains) + perRow*cap(t.rows) + cap(t.data)
}

// add copies a row. If alone is set, no key finds it.
func (t *hashTable) add(key, row []byte, alone bool) {
	t.data = append(t.data, row...)
	at := int32(len(t.rows))
	t.rows = append(t.rows, tableRow{end: len(t.data), key: -1, next: -1})
	if alone {
		return
	}
	n := t.keys.Number(key)
	t.rows[at].key = n
	if int(n) == len(t.chains) {
		t.chains = append(t.chains, chain{at, at})
		t.keyBytes += len(key)
		return
	}
	t.rows[t.chains[n].last].next, t.chains[n].last = at, at
}

// find returns the first row of a key, or -1. A nil key has none.
func (t *hashTable) find(key []byte) int32 {
	if n, found := t.keys.Find(key); found && key != nil {
		return t.chains[n].first
	}
	return -1
}

func (t *hashTable) row(i int32) []byte {
	start := 0
	if i > 0 {
		start = t.rows[i-1].end
	}
	return t.data[start:t.rows[i].end]
}
