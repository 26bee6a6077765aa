package waiting

import (
	"fmt"
	"slices"
	"time"
)

// terms are the settings of a join of invoices with payments. The bounds are minutes.
type terms struct {
	kind         string // inner, left or anti
	lower, upper int
}

// model is that join. A pair is judged by the terms that apply when its second row arrives.
type model struct {
	terms
	waiting   [2][]*waiter
	watermark time.Time

	rows   []string          // the invoice and the payment of each result; 0 for none
	hourly map[time.Time]int // counts the results by the hour of their event time
}

type waiter struct {
	event
	isPaid bool
}

func newModel(t terms) *model { return &model{terms: t, hourly: map[time.Time]int{}} }

func minutes(n int) time.Duration { return time.Duration(n) * time.Minute }

// bill is site.bill.
func (m *model) bill(invoices, payments []event, until int) {
	m.expire(m.watermark) // an edit may have shortened the wait
	for side, events := range [2][]event{invoices, payments} {
		for _, e := range events {
			m.arrive(side, &waiter{event: e})
		}
	}
	m.expire(minute(until))
	m.watermark = minute(until)
}

func (m *model) arrive(side int, w *waiter) {
	for _, other := range m.waiting[1-side] {
		invoice, payment := w, other
		if side == 1 {
			invoice, payment = other, w
		}
		delay := payment.At.Sub(invoice.At)
		if w.Key != other.Key || delay < minutes(m.lower) || delay > minutes(m.upper) {
			continue
		}
		invoice.isPaid = true
		if m.kind != "anti" {
			m.emit(invoice.ID, payment.ID, invoice.At, payment.At)
		}
	}
	m.waiting[side] = append(m.waiting[side], w)
}

// expire forgets the rows that no row from a watermark on can match.
func (m *model) expire(watermark time.Time) {
	for side, wait := range [2]int{max(m.upper, 0), max(-m.lower, 0)} {
		m.waiting[side] = slices.DeleteFunc(m.waiting[side], func(w *waiter) bool {
			deadline := w.At.Add(minutes(wait))
			if deadline.Before(watermark) && side == 0 && !w.isPaid && m.kind != "inner" {
				m.emit(w.ID, 0, deadline, m.watermark)
			}
			return deadline.Before(watermark)
		})
	}
}

// emit adds a result whose event time is the latest of some times.
func (m *model) emit(invoice, payment int64, times ...time.Time) {
	m.rows = append(m.rows, fmt.Sprint(invoice, payment))
	m.hourly[slices.MaxFunc(times, time.Time.Compare).Truncate(time.Hour)]++
}

// hours returns the start and the count of each hour that has results.
func (m *model) hours() (all []string) {
	for start, n := range m.hourly {
		all = append(all, fmt.Sprint(start.Format(time.RFC3339), " ", n))
	}
	return all
}
