package updater

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Alarm is the plan.Process.Alarm of an updater with both clocks. The updater keeps its timers in batch time itself, and
// sends their summary to the alarm whenever that changes.
type Alarm struct {
	// Exchange must come after that of the updater.
	Exchange *plan.Exchange
	// Index is its position in the plan.
	Index int
}

// NewAlarm returns the alarm for the updater with the given table.
func NewAlarm(values state.Schema, index int) *Alarm {
	e := plan.NewExchange(plan.RoleAlarm.Of(values.Name), nil)
	e.Kind = &plan.Process{
		State: &plan.State{
			Schema: state.Schema{Name: e.Name, Kind: "opaque", Key: values.Key}, Clock: plan.ClockBatch, UserTimers: true,
		},
		NewOperator: func() plan.Operator { return alarmOperator{} },
	}
	return &Alarm{Exchange: e, Index: index}
}

// batchTimersMap is the number of the opstate.Map of operator.batchTimers.
const batchTimersMap = 2

// openBatchTimers follows the opening of the other timers.
func (o *operator) openBatchTimers(c *plan.KeyContext) error {
	alarm := o.settings.Alarm
	if alarm == nil && o.timers.second == nil {
		return nil
	}
	if err := o.batchTimers.open(c.Index, o.timers.second); err != nil {
		return err
	}
	if alarm != nil {
		o.batchTimers.now = alarm.Exchange.OwnState().BatchClock(c.Batch.Time, c.Batch.HeldClocks)
		return nil
	}
	for ok := true; ok; { // a migration has accepted the removal of one handler
		c.Meter.Examine(1)
		_, ok = o.batchTimers.pop(never)
	}
	o.batchTimers.forget()
	return nil
}

// saveBatchTimers returns pending.second, and updates the alarm.
func (o *operator) saveBatchTimers(c *plan.KeyContext) ([]byte, error) {
	if o.settings.Alarm == nil {
		return nil, nil
	}
	t := &o.batchTimers
	t.saved = t.save(t.saved[:0], nil)
	saved := t.saved
	if len(saved) == 0 {
		saved = nil
	}
	is := readSummary(enc.NewReader(saved))
	if is == readSummary(enc.NewReader(o.timers.second)) {
		return saved, nil
	}
	o.delta = is.append(o.delta[:0])
	return saved, c.Send(o.settings.Alarm.Index, c.Key, o.delta)
}

// alarmOperator stores the last summary that it has been sent for each key, unless that has no timers.
type alarmOperator struct{ summarized }

// Key implements plan.Operator. A timer that fires has woken the updater before, which has sent the next one.
func (alarmOperator) Key(_ *plan.KeyContext, _, _ []byte, deltas [][]byte) (_ []byte, keep bool, _ error) {
	if len(deltas) == 0 {
		return nil, false, nil
	}
	last := deltas[len(deltas)-1]
	r := enc.NewReader(last)
	return last, readSummary(r).count > 0, r.Err()
}

// DescribeRetention implements plan.RetentionDescriber.
func (alarmOperator) DescribeRetention() (waiting, output string) {
	return "each key until its timers in batch time have fired or are cancelled", ""
}
