package join

import "github.com/tridentd/tridentd/internal/plan"

// Results implements plan.Enumerating.
func (o *Unbounded) Results(c *plan.KeyContext, key, _ []byte) error {
	o.c, o.matchless = c, o.NullsDistinct && plan.HasNull(key)
	for s := range o.sides {
		o.sides[s].open(c, s)
	}
	for s := range o.sides {
		if err := o.currentAlone(s); err != nil {
			return err
		}
	}
	if !o.Pairs || o.matchless || !o.sides[1].hasRows() {
		return nil
	}
	for left := range o.sides[0].scan() {
		for right := range o.candidates(0, left.fields) {
			if err := o.currentPair(&[2]copies{left, right}); err != nil {
				return err
			}
		}
	}
	return nil
}

// currentAlone emits the rows of a side that are results without a row of the other.
func (o *Unbounded) currentAlone(s int) error {
	if !o.countsPairs(s) {
		if !o.shownByKey(s, false) {
			return nil
		}
		return o.emitAll(s, false)
	}
	for row := range o.sides[s].scan() {
		if !o.shown(s, o.sides[s].pairs.Weight(row.fields) > 0) {
			continue
		}
		if err := o.emitAlone(s, row, false); err != nil {
			return err
		}
	}
	return nil
}

func (o *Unbounded) currentPair(pair *[2]copies) error {
	if o.condition != nil {
		if ok, err := o.condition(o.c, o.unstamped(pair[0].fields), o.unstamped(pair[1].fields), 0); !ok {
			return err
		}
	}
	return o.emitPairs(pair, false)
}
