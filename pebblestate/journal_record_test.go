package pebblestate

import (
	"bytes"
	"errors"
	"testing"
)

// FuzzJournalRecord: what is sealed comes back, and no record that was changed, cut or put elsewhere is taken.
func FuzzJournalRecord(f *testing.F) {
	f.Add([]byte(nil), uint64(0), uint(0))
	f.Add(bytes.Repeat([]byte("batch"), 20), uint64(7), uint(200))
	f.Fuzz(func(t *testing.T, repr []byte, before uint64, bit uint) {
		record := seal(before, 3, repr)
		if got, err := unseal(before, record); err != nil || !bytes.Equal(got, repr) {
			t.Fatalf("%x, %v", got, err)
		}
		if _, err := unseal(before+1, record); !errors.Is(err, errOrder) {
			t.Errorf("out of order: %v", err)
		}
		at := bit / 8 % uint(len(record))
		record[at] ^= 1 << (bit % 8)
		for _, garbled := range [][]byte{record, record[:at]} {
			if _, err := unseal(before, garbled); !errors.Is(err, errRecord) {
				t.Errorf("%x: %v", garbled, err)
			}
		}
	})
}
