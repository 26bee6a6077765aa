package keyedwindow

import (
	"github.com/tridentd/tridentd/internal/base/usercode"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/plan"
)

// A value on which a user's aggregate fails must not change any window: it is not counted, and it neither starts,
// extends nor joins sessions. Each delta of such an aggregate has one value.

// addCustom adds a value to all its windows, or rejects it.
func (o *Count) addCustom(c *plan.KeyContext, delta []byte) error {
	d, _, err := custom.ReadDelta(delta)
	if err != nil {
		return err
	}
	_, err = o.Custom.Sift(c, d, func(d custom.Delta) error {
		o.before = append(o.before[:0], o.open...)
		seen := o.seen
		err := o.add(d.Cells)
		if err != nil {
			o.open = append(o.open[:0], o.before...)
			o.seen = seen
		}
		return err
	})
	return err
}

// placeCustom is place for a user's aggregate. It computes the values of the sessions before anything is written. If
// that fails, it starts again and tries each new value separately.
func (o *Session) placeCustom(c *plan.KeyContext, old []byte, deltas [][]byte) error {
	err := o.place(c, old, deltas, func(d Delta) error {
		located, _, err := custom.ReadDelta(d.Cells)
		if err != nil {
			return err
		}
		d.Cells = located.Cells
		return o.take(d)
	})
	for i := 0; i < len(o.open) && err == nil; i++ {
		if o.open[i].changed {
			err = o.evaluate(&o.open[i])
		}
	}
	if custom.Failed(err) && !usercode.IsTransient(err) {
		return o.place(c, old, deltas, func(d Delta) error { return o.takeOrReject(c, d) })
	}
	return o.Custom.Stop(c.Key, err)
}

// evaluate computes the value of a session, unless it is known.
func (o *Session) evaluate(s *session) error {
	if s.value != nil {
		return nil
	}
	if err := s.settle(&o.Aggregate); err != nil {
		return err
	}
	value, err := o.Update(nil, nil, s.cells)
	if err == nil {
		s.value = value
	}
	return err
}

// takeOrReject makes a value part of a session if the aggregate of that session can be computed.
func (o *Session) takeOrReject(c *plan.KeyContext, d Delta) error {
	located, _, err := custom.ReadDelta(d.Cells)
	if err != nil {
		return err
	}
	d.Cells = located.Cells
	from, to := o.touched(d.Time, d.Time)
	if from < to {
		if err := o.evaluate(&o.open[from]); err != nil {
			return o.Custom.Stop(c.Key, err)
		}
	}
	var value []byte
	accepted, err := o.Custom.Sift(c, located, func(custom.Delta) (err error) {
		value, err = o.joinedValue(o.open[from:to], d.Cells)
		return err
	})
	if !accepted {
		return err
	}
	if err := o.take(d); err != nil {
		return err
	}
	o.open[from].value = value
	return nil
}

// joinedValue returns the value that some sessions would have if a delta joined them. The first has been evaluated.
func (o *Session) joinedValue(sessions []session, delta []byte) (value []byte, err error) {
	if len(sessions) > 0 {
		value = sessions[0].value
	}
	for i := 1; i < len(sessions); i++ {
		if err := sessions[i].settle(&o.Aggregate); err != nil {
			return nil, err
		}
		if value, err = o.Update(nil, value, sessions[i].cells); err != nil {
			return nil, err
		}
	}
	return o.Update(nil, value, delta)
}
