package capacity

import (
	"cmp"
	"time"

	"github.com/tridentd/tridentd/batch"
)

const (
	// target is how long the delivery of a batch should take.
	target = time.Second
	// growth limits the rate to a multiple of the rows of a batch, whose duration says little about a much larger one.
	growth = 32

	// A destination may need a long time for any batch, however small. A batch may then take overheadFactor times as
	// long, but at most mostExtension more.
	overheadFactor = 3
	mostExtension  = 10 * time.Second
	// To measure that overhead, one in probeEvery batches of a slow destination has only 1/probeShare of the rows.
	// probeShare exceeds overheadFactor, so the batches of a destination without overhead do not grow.
	probeEvery = 8
	probeShare = 8

	// risky is the duration from which a batch may exceed the deadline of a transaction.
	risky = 30 * time.Second
)

// policy has the values that depend on a Deadline.
type policy struct {
	firstRate float64       // the rows per second that are assumed before any delivery
	combining time.Duration // replaces target if larger batches have fewer rows for each record
	// tolerance is the multiple of a batch's rows that is acceptable until the rate has been measured.
	tolerance float64
}

func policyOf(d Deadline) policy {
	switch d {
	case OfRequest:
		return policy{firstRate: 100, combining: target, tolerance: 2}
	case OfTransaction:
		return policy{firstRate: 1000, combining: risky / 2, tolerance: 4}
	default:
		return policy{firstRate: 1000, combining: time.Minute, tolerance: 4}
	}
}

// Meter learns the capacity of one destination. It is not safe for concurrent use.
type Meter struct {
	// Combining says that several records share a row, so that larger batches mean less work for the destination.
	Combining bool

	deadline Deadline
	policy   policy

	rate     float64       // rows per second, including the overhead
	measured bool          // a batch of about the full size has been delivered
	lagged   bool          // the last batch of that size was slower than rate
	latest   time.Duration // how long that batch took
	// small has the durations of the last two small batches, the latest first. They are zero until there is one.
	small [2]time.Duration
}

// NewMeter returns a meter that allows only small batches at first.
func NewMeter(d Deadline) *Meter {
	p := policyOf(d)
	return &Meter{deadline: d, policy: p, rate: p.firstRate}
}

// Rows returns the number of rows that a full batch should have.
func (m *Meter) Rows() int64 { return max(int64(m.rate*m.duration().Seconds()), 1) }

// RowsFor is Rows for the batch with a txid, which may have to measure the overhead.
func (m *Meter) RowsFor(txid batch.Txid) int64 {
	isSlow := m.latest > m.duration()/2
	if isSlow && (m.small[0] == 0 || txid%probeEvery == 0) {
		return max(m.Rows()/probeShare, 1)
	}
	return m.Rows()
}

// IsExcessive reports whether a batch has so many rows that a smaller one is worth computing instead.
func (m *Meter) IsExcessive(rows int64) bool {
	if !m.measured || m.deadline == OfRequest {
		return float64(rows) > m.policy.tolerance*float64(m.Rows())
	}
	return rows > 2*m.Rows() && float64(rows) > m.rate*risky.Seconds()
}

// Delivered notes how long the destination has taken for the rows of a batch.
func (m *Meter) Delivered(rows int64, took time.Duration) {
	if rows == 0 {
		return
	}
	took = max(took, time.Microsecond)
	full := m.Rows()
	isSmall := rows <= max(full/4, 1)
	if isSmall {
		m.small = [2]time.Duration{took, m.small[0]}
	} else {
		m.small[0] = min(m.small[0], took) // the overhead is part of every batch
		m.latest = took
		m.measured = true
	}
	switch rate := min(float64(rows)/took.Seconds(), growth*float64(rows)); {
	case rate >= m.rate:
		m.rate = rate
		m.lagged = false
	case isSmall && took <= m.duration(): // it shows only the overhead
	case took <= target:
		m.lagged = false
	case m.lagged:
		m.rate = rate
	default: // a single slow batch may have met a pause of the destination or of this process
		m.lagged = true
	}
}

// Failed notes that a delivery has failed. The destination may be slower when it returns, so batches begin small again.
func (m *Meter) Failed() {
	m.rate = min(m.rate, m.policy.firstRate)
	m.measured = false
}

// duration returns how long a full batch should take.
func (m *Meter) duration() time.Duration {
	wanted := target
	if m.Combining && m.measured {
		wanted = m.policy.combining
	}
	overhead := min(m.small[0], cmp.Or(m.small[1], m.small[0]))
	return max(wanted, min(overheadFactor*overhead, overhead+mostExtension))
}
