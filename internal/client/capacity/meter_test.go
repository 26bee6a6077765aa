package capacity

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// destination takes a fixed time for each batch, and more for each row.
type destination struct{ overhead, perRow time.Duration }

// outcome describes the delivery of a backlog.
type outcome struct {
	batches        int
	total, longest time.Duration
}

// drain delivers a backlog in simulated time. Each batch is planned while the previous one is being delivered.
func (d destination) drain(m *Meter, rows int64) (o outcome) {
	next := m.RowsFor(1)
	for txid := batch.Txid(2); rows > 0; txid++ {
		current := min(next, rows)
		next = m.RowsFor(txid)
		took := d.overhead + time.Duration(current)*d.perRow
		m.Delivered(current, took)
		rows -= current
		o.batches++
		o.total += took
		o.longest = max(o.longest, took)
	}
	return o
}

func TestRequestsStayShortAndKeepTheServiceBusy(t *testing.T) {
	const gateway = 3 * time.Second
	for _, overhead := range []time.Duration{0, 10 * time.Millisecond, 200 * time.Millisecond} {
		for _, perRow := range []time.Duration{100 * time.Microsecond, time.Millisecond, 25 * time.Millisecond} {
			const rows = 600_000
			o := destination{overhead, perRow}.drain(NewMeter(OfRequest), rows)
			if least := rows * perRow; o.longest >= gateway || o.total > least*3/2 {
				t.Errorf("%s + %s a row: %+v, where the rows alone take %s", overhead, perRow, o, least)
			}
		}
	}
}

func TestALongOverheadDoesNotShrinkTheBatches(t *testing.T) {
	for _, overhead := range []time.Duration{900 * time.Millisecond, time.Second, 2 * time.Second, 15 * time.Second} {
		const rows, perRow = 3_000_000, time.Millisecond
		o := destination{overhead, perRow}.drain(NewMeter(OfTransaction), rows)
		if o.total > 3*rows*perRow || o.longest >= risky {
			t.Errorf("%s: %+v", overhead, o)
		}
	}
}

func TestAFastSinkSoonHasLargeBatches(t *testing.T) {
	o := destination{5 * time.Millisecond, time.Microsecond}.drain(NewMeter(OfTransaction), 2_000_000)
	if o.batches > 8 {
		t.Errorf("%+v", o)
	}
}

func TestOnlyALastingSlowdownShrinksTheBatches(t *testing.T) {
	m := NewMeter(OfTransaction)
	m.Delivered(10_000, time.Second)
	m.Delivered(1, 20*time.Millisecond)
	m.Delivered(10_000, 10*time.Second)
	if m.Rows() != 10_000 {
		t.Errorf("%d rows after one pause", m.Rows())
	}
	m.Delivered(10_000, 5*time.Second)
	if m.Rows() != 2000 {
		t.Errorf("%d rows after two slow batches", m.Rows())
	}
}

func TestBatchesBeginSmallAfterAFailure(t *testing.T) {
	m := NewMeter(OfRequest)
	first := m.Rows()
	destination{perRow: time.Microsecond}.drain(m, 1_000_000)
	if m.IsExcessive(10_000) {
		t.Error("a fast service may not get 10,000 rows")
	}
	m.Failed()
	if m.Rows() != first || !m.IsExcessive(10_000) {
		t.Errorf("%d rows after a failure, and %d at first", m.Rows(), first)
	}
}

func TestRowsThatCombineGetAsMuchTimeAsTheDeadlineAllows(t *testing.T) {
	for deadline, want := range map[Deadline]int64{OfRequest: 1000, OfTransaction: 15_000, OfEachStep: 60_000} {
		m := NewMeter(deadline)
		m.Combining = true
		if m.Rows() > 1000 {
			t.Errorf("deadline %d: the first batch has %d rows", deadline, m.Rows())
		}
		m.Delivered(1000, time.Second)
		if m.Rows() != want {
			t.Errorf("deadline %d: %d rows, want %d", deadline, m.Rows(), want)
		}
	}
}
