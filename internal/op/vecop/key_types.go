package vecop

import (
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/keytypes"
)

// This file shows package keytypes the keys of the rows that go to joins, to lookups, and to the states that those read.

// watchedKey is a column of an operator's key that is one side of a pair.
type watchedKey struct {
	pair   *keytypes.Pair
	side   int // in the pair
	input  int // the rel.Input.Side that has it
	column int
}

// watchedKeys returns the pairs of a graph that can conflict, and their columns by operator.
func watchedKeys(g *stages.Graph) (pairs []*keytypes.Pair, watched map[*stages.Operator][]watchedKey) {
	watched = map[*stages.Operator][]watchedKey{}
	for _, x := range g.Operators {
		for i, p := range x.KeyPairs {
			pair := &keytypes.Pair{Step: x.Name, Names: p.Names, Watched: keytypes.Watched(p.Kinds)}
			if pair.Watched[0] == 0 {
				continue
			}
			pairs = append(pairs, pair)
			watched[x] = append(watched[x], watchedKey{pair: pair, column: i})
			if _, isLookup := x.Node.(*rel.StateLookup); isLookup {
				windowColumns := len(x.KeyPairs) - len(x.In.Key)
				watched[x.In] = append(watched[x.In], watchedKey{pair: pair, side: 1, column: i - windowColumns})
			} else {
				watched[x] = append(watched[x], watchedKey{pair: pair, side: 1, input: 1, column: i})
			}
		}
	}
	return pairs, watched
}

// keyReporters are the reporters of one path to an operator.
type keyReporters []*keytypes.Reporter

// newKeyReporters takes the columns of the key on that path.
func (t *task) newKeyReporters(s *stages.Step, key []*vec.Column) (all keyReporters) {
	if t.retracts || len(key) == 0 {
		return nil
	}
	for _, w := range t.watchedKeys[s.To] {
		if w.input == s.Input.Side {
			all = append(all, keytypes.NewReporter(w.pair, w.side, key[w.column]))
		}
	}
	return all
}

func (all keyReporters) see(t *task, sel []int32) {
	for _, r := range all {
		if err := r.See(t.tc, sel); err != nil {
			t.fail(tooLarge(phrase.Plain("the types of keys"), err))
		}
	}
}
