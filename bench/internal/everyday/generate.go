package everyday

import (
	"container/heap"
	"fmt"
	"iter"
	"math/rand/v2"
	"time"
)

// Input describes the generated records. Equal inputs have equal records.
type Input struct {
	Orders    int64 // including the repeated ones
	From      int64 // orders that an earlier input has, whose event time this one continues
	PerSecond int64 // orders in a second of event time
	Customers uint64
	Products  int
	Recent    int // a repeated order is one of about this many latest ones
	Seed      uint64
	// Watermark, if set, adds a last record to each partition, which moves the watermark to this time.
	Watermark Millis
}

// Standard returns the input of the benchmark.
func Standard() Input {
	return Input{Orders: 4_000_000, PerSecond: 500, Customers: 200_000, Products: 5000, Recent: 1000, Seed: 1}
}

// Halves splits an input into two, of which the second continues the first.
func (in Input) Halves() (first, second Input) {
	first, second = in, in
	first.Orders = in.Orders / 2
	first.Watermark = 0
	second.From = in.From + first.Orders
	second.Orders = in.Orders - first.Orders
	return first, second
}

// Records yields the customers, unless the input continues another, and then the orders and their payments.
func (in Input) Records() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		if in.From == 0 {
			for c := range in.AllCustomers() {
				if !yield(c) {
					return
				}
			}
		}
		for r := range in.ordersAndPayments {
			if !yield(r) {
				return
			}
		}
		if in.Watermark != 0 {
			in.closingRecords(yield)
		}
	}
}

// timeOf returns the event time at which the input's order with an index is sent.
func (in Input) timeOf(order int64) Millis {
	start := time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC).UnixMilli()
	return Millis(start + (in.From+order)*1000/in.PerSecond)
}

// closingRecords yields an order and a payment for each partition.
func (in Input) closingRecords(yield func(Record) bool) {
	at := in.Watermark + lateness
	for partition := range Partitions {
		key := customerIn(partition)
		order := Order{ID: fmt.Sprint("last-", partition), Customer: key, Product: "sku-0", Channel: "web", At: at}
		if !yield(order) || !yield(Payment{Order: key, At: at}) {
			return
		}
	}
}

// customerIn returns the id of the first customer whose records go to a partition.
func customerIn(partition int) string {
	for i := uint64(0); ; i++ {
		if id := customerID(i); partitionOf(id) == partition {
			return id
		}
	}
}

// AllCustomers yields the customers.
func (in Input) AllCustomers() iter.Seq[Customer] {
	return func(yield func(Customer) bool) {
		for i := range in.Customers {
			if !yield(Customer{ID: customerID(i), Region: fmt.Sprint("region-", i%50)}) {
				return
			}
		}
	}
}

// ordersAndPayments omits the payments that are due after the last order.
func (in Input) ordersAndPayments(yield func(Record) bool) {
	r := rand.New(rand.NewPCG(in.Seed, uint64(in.From)))
	popular := rand.NewZipf(r, 1.05, 2000, in.Customers-1)
	recent := make([]Order, in.Recent)
	var due paymentHeap
	for i := range in.Orders {
		now := in.timeOf(i)
		for len(due) > 0 && due[0].At <= now {
			if !yield(heap.Pop(&due).(Payment)) {
				return
			}
		}
		o := recent[r.IntN(len(recent))]
		isRetry := r.IntN(50) == 0 && o.ID != ""
		if !isRetry {
			o.ID = uuid(r)
			o.Customer = customerID(popular.Uint64())
			o.Cents = Whole(100 + r.IntN(20_000))
			o.Product = fmt.Sprint("sku-", r.IntN(in.Products))
			o.Channel = [...]string{"web", "app", "shop"}[r.IntN(3)]
			o.At = now - Millis(r.Int64N(2000))
			recent[i%int64(len(recent))] = o
			if r.IntN(10) > 0 {
				delay := 1 + Millis(r.ExpFloat64()*float64(3*minute))
				heap.Push(&due, Payment{Order: o.ID, Cents: o.Cents, At: now + delay})
			}
		}
		if !yield(o) {
			return
		}
	}
}

func uuid(r *rand.Rand) string {
	a := r.Uint64()
	b := r.Uint64()
	return fmt.Sprintf("%08x-%04x-4%03x-8%03x-%012x", a>>32, a>>16&0xffff, a&0xfff, b>>48&0xfff, b&0xffffffffffff)
}

func customerID(n uint64) string { return uuid(rand.New(rand.NewPCG(n, 7))) }

// paymentHeap has the earliest payment first.
type paymentHeap []Payment

func (h *paymentHeap) Len() int           { return len(*h) }
func (h *paymentHeap) Less(i, j int) bool { return (*h)[i].At < (*h)[j].At }
func (h *paymentHeap) Swap(i, j int)      { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *paymentHeap) Push(p any)         { *h = append(*h, p.(Payment)) }

func (h *paymentHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
