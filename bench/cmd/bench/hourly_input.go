package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"
)

const (
	hourlyCustomers = 10_000
	hourlyRegions   = 100
	hourlyLateness  = time.Minute // as in the pipelines
	betweenOrders   = 50 * time.Millisecond
)

// regionHour is the key of a result of the hourly job.
type regionHour struct {
	Region string    `json:"region"`
	Start  time.Time `json:"window_start"`
}

// hourlyInput is a directory with customers and orders.
type hourlyInput struct {
	dir   string
	cents map[regionHour]int64 // the sums of the hours that the orders close
}

func newHourlyInput(dir string, orders int64) (*hourlyInput, error) {
	in := &hourlyInput{dir: dir, cents: map[regionHour]int64{}}
	return in, errors.Join(
		os.MkdirAll(dir, 0o755),
		in.create("customers.jsonl", writeCustomers),
		in.create("orders.jsonl", func(w io.Writer) { in.writeOrders(w, orders) }),
	)
}

func (in *hourlyInput) create(name string, write func(io.Writer)) error {
	f, err := os.Create(filepath.Join(in.dir, name))
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	write(w)
	return errors.Join(w.Flush(), f.Close())
}

func regionOf(customer int) string { return fmt.Sprint("region-", customer%hourlyRegions) }

func writeCustomers(w io.Writer) {
	for id := range hourlyCustomers {
		fmt.Fprintf(w, `{"id":%d,"region":%q}`+"\n", id, regionOf(id))
	}
}

// writeOrders writes n orders at a steady rate. It repeats one in twenty after five seconds.
func (in *hourlyInput) writeOrders(w io.Writer, n int64) {
	const delay = int64(5 * time.Second / betweenOrders)
	var recent [delay]string
	r := rand.New(rand.NewPCG(1, 2))
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for id := range n {
		at = at.Add(betweenOrders)
		customer := r.IntN(hourlyCustomers)
		cents := r.Int64N(10_000)
		in.cents[regionHour{regionOf(customer), at.Truncate(time.Hour)}] += cents

		line := fmt.Sprintf(`{"id":%d,"customer":%d,"cents":%d,"at":%d}`+"\n", id, customer, cents, at.UnixMilli())
		fmt.Fprint(w, line)
		if r.IntN(20) == 0 {
			fmt.Fprint(w, recent[id%delay])
		}
		recent[id%delay] = line
	}
	firstOpen := at.Add(-hourlyLateness).Truncate(time.Hour)
	maps.DeleteFunc(in.cents, func(k regionHour, _ int64) bool { return !k.Start.Before(firstOpen) })
}
