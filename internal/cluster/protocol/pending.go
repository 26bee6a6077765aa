package protocol

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// Prepared is a write set that is not applied yet.
type Prepared[T any] struct {
	Ref
	Value T
}

// Pending holds prepared write sets in txid order, the latest attempt of each. A restore rebuilds it from the journal:
// for each record, Take up to the txid that the record knows to be committed, then Add the record.
type Pending[T any] []Prepared[T]

// Add appends a write set. It removes and returns those of the same and later txids, which can never commit.
func (p *Pending[T]) Add(ref Ref, v T) (replaced []Prepared[T]) {
	n := p.upTo(ref.Txid - 1)
	replaced = slices.Clone((*p)[n:])
	*p = append(slices.Delete(*p, n, len(*p)), Prepared[T]{ref, v})
	return replaced
}

// Take removes and returns the write sets up to a txid.
func (p *Pending[T]) Take(txid batch.Txid) []Prepared[T] {
	n := p.upTo(txid)
	taken := slices.Clone((*p)[:n])
	*p = slices.Delete(*p, 0, n)
	return taken
}

// Leads reports whether the pending write sets can advance a store from txid from to the attempt to: there must be one
// for each txid in between, and the last must belong to that attempt.
func (p *Pending[T]) Leads(from batch.Txid, to Ref) bool {
	n := p.upTo(to.Txid)
	return n > 0 && (*p)[n-1].Ref == to && (*p)[0].Txid == from+1 && batch.Txid(n) == to.Txid-from
}

func (p *Pending[T]) upTo(txid batch.Txid) (n int) {
	for n < len(*p) && (*p)[n].Txid <= txid {
		n++
	}
	return n
}
