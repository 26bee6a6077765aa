package sqlquery

import "sync"

// AsFinal returns the query as it would be bound with Relation.Final. It is for a query that no other one reads.
func (q *Query) AsFinal() *Query {
	if q == nil {
		return nil
	}
	final := *q
	final.Root = q.Root.Copy()
	final.Root.Final = true
	final.IDs = q.IDs.Fork()
	if q.WithCopies != nil {
		final.WithCopies = sync.OnceValue(func() *Query { return q.WithCopies().AsFinal() })
	}
	return &final
}
