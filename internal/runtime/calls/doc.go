// Package calls gets the answers of a batch's calls to external services (plan.Call), and records them as its input.
//
// A [Client] sends the requests of one call for all batches, within the call's limits. A [Batch] gives each key one
// answer for one txid, which it takes from the ledger or from a client. It keeps them in a [Sheet] for each call, which
// the store holds as a log of kept input.
package calls
