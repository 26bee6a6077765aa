package kafka

import (
	"math/rand/v2"
	"testing"
)

// applyCuts applies partitions in batches of at most limit records from each, and returns how many records came after a
// later one of their key.
func applyCuts(t *testing.T, partitions [][]keyed, limit int) (disordered int) {
	t.Helper()
	latest := map[uint64]int64{}
	for {
		scanned := make([]scannedRange, len(partitions))
		cut := int64(noCut)
		left := 0
		for i, records := range partitions {
			scanned[i].records = records[:min(limit, len(records))]
			if limit < len(records) {
				cut = min(cut, scanned[i].lastTimestamp())
			}
			left += len(records)
		}
		if left == 0 {
			return disordered
		}
		cutRanges(scanned, nil, cut)
		applied := 0
		for i, s := range scanned {
			for _, r := range s.records[:s.kept] {
				if r.key != 0 && r.time < latest[r.key] {
					disordered++
				}
				latest[r.key] = max(latest[r.key], r.time)
			}
			partitions[i] = partitions[i][s.kept:]
			applied += s.kept
		}
		if applied == 0 {
			t.Fatalf("the merge stalls at %v", scanned)
		}
	}
}

// randomPartitions spreads 200 records of 10 keys, or without a key, over three partitions.
func randomPartitions(rng *rand.Rand, timeOf func(index int, key uint64) int64) [][]keyed {
	partitions := make([][]keyed, 3)
	for i := range 200 {
		key := rng.Uint64N(11)
		p := rng.IntN(len(partitions))
		partitions[p] = append(partitions[p], keyed{time: timeOf(i, key), key: key})
	}
	return partitions
}

func TestCutsKeepKeysInOrder(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		oneClock := randomPartitions(rng, func(i int, _ uint64) int64 { return int64(i) })
		if n := applyCuts(t, oneClock, 1+rng.IntN(30)); n > 0 {
			t.Errorf("seed %d, one clock: %d records are out of order", seed, n)
		}
		clockPerKey := randomPartitions(rng, func(i int, key uint64) int64 { return int64(i) + 70*int64(key) })
		if n := applyCuts(t, clockPerKey, 200); n > 0 {
			t.Errorf("seed %d, a clock for each key: %d records are out of order", seed, n)
		}
	}
}

func TestCutsNeverStall(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 2))
		applyCuts(t, randomPartitions(rng, func(int, uint64) int64 { return rng.Int64N(100) }), 1+rng.IntN(30))
	}
}

func TestARecordDoesNotWaitInVainForOneBeyondTheCut(t *testing.T) {
	partitions := [][]keyed{
		{{time: 20, key: 1}, {time: 1, key: 2}, {time: 21, key: 3}},
		{{time: 10, key: 1}},
	}
	if n := applyCuts(t, partitions, 2); n > 0 {
		t.Errorf("%d records are out of order", n)
	}
}

func TestKeysThatNeedOppositeOrdersLeaveTheOthersInOrder(t *testing.T) {
	partitions := [][]keyed{
		{{time: 10, key: 1}, {time: 1, key: 2}, {time: 30, key: 3}, {time: 31, key: 4}},
		{{time: 11, key: 2}, {time: 2, key: 1}, {time: 20, key: 3}, {time: 21, key: 4}},
	}
	if n := applyCuts(t, partitions, 4); n != 1 {
		t.Errorf("%d records are out of order, want only one of the first two keys", n)
	}
}
