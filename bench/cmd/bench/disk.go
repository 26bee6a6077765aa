package main

import (
	"errors"
	"os"
	"time"
)

// probeEvery is seldom enough not to get in the way of what is measured beside it.
const probeEvery = 20 * time.Millisecond

// probeDisk writes and syncs a few bytes in a file at an even rate, and returns how long each took, in milliseconds. A
// stall counts for every sync that fell due during it, as it does for records.
func probeDisk(stop <-chan struct{}, name string) (took []float64, err error) {
	f, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for {
		select {
		case <-stop:
			return took, nil
		case <-time.After(probeEvery):
		}
		began := time.Now()
		_, err := f.WriteString("probe\n")
		if err := errors.Join(err, f.Sync()); err != nil {
			return nil, err
		}
		for wait := time.Since(began); wait > 0; wait -= probeEvery {
			took = append(took, float64(wait)/float64(time.Millisecond))
		}
	}
}
