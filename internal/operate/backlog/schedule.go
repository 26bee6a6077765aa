package backlog

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

const (
	randomSchedules = 3 // the number of schedules in which all partitions advance at random
	randomCuts      = 6 // the most cuts that a random schedule makes in one sequence of records
)

// schedule is one way to divide a test's records into batches. Each partition keeps its order.
type schedule struct {
	name  string // begins a sentence
	steps []scripted.Step
}

// arrival is a record, with the timestamp of the batch in which the test has it.
type arrival struct {
	partition batch.Partition
	record    batch.Record
	clock     time.Time
}

// schedulesOf returns the schedules to try, simplest first. They are the same in every run of a test.
func schedulesOf(written []scripted.Step) []schedule {
	all := arrivalsOf(written)
	schedules := []schedule{
		{"with one record in each batch", stepsOf(slices.Collect(slices.Chunk(all, 1)))},
		{"with all records in one batch", stepsOf([][]arrival{all})},
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, source := range sourcesOf(all) {
		ahead := slices.DeleteFunc(slices.Clone(all), func(a arrival) bool { return a.partition.Source != source })
		others := slices.DeleteFunc(slices.Clone(all), func(a arrival) bool { return a.partition.Source == source })
		if len(others) == 0 {
			continue
		}
		// In the empty batch, the source's last watermark takes effect.
		batches := slices.Concat(cut(random, ahead), [][]arrival{nil}, cut(random, others))
		schedules = append(schedules, schedule{"with " + source + " read before all other input", stepsOf(batches)})
	}
	for range randomSchedules {
		schedules = append(schedules, schedule{"with random batches", stepsOf(cut(random, interleave(random, all)))})
	}
	return schedules
}

func arrivalsOf(steps []scripted.Step) (all []arrival) {
	for _, step := range steps {
		for _, p := range slices.SortedFunc(maps.Keys(step.Records), batch.Partition.Compare) {
			for _, record := range step.Records[p] {
				all = append(all, arrival{p, record, step.Clock})
			}
		}
	}
	return all
}

func sourcesOf(all []arrival) []string {
	sources := map[string]bool{}
	for _, a := range all {
		sources[a.partition.Source] = true
	}
	return slices.Sorted(maps.Keys(sources))
}

// interleave shuffles records, except that those of each partition keep their order.
func interleave(random *rand.Rand, all []arrival) (mixed []arrival) {
	queues := map[batch.Partition][]arrival{}
	for _, a := range all {
		queues[a.partition] = append(queues[a.partition], a)
	}
	for _, i := range random.Perm(len(all)) {
		p := all[i].partition
		mixed = append(mixed, queues[p][0])
		queues[p] = queues[p][1:]
	}
	return mixed
}

// cut divides records into batches at random positions.
func cut(random *rand.Rand, all []arrival) (batches [][]arrival) {
	bounds := []int{0, len(all)}
	for range min(randomCuts, len(all)/2) {
		bounds = append(bounds, random.IntN(len(all)))
	}
	slices.Sort(bounds)
	bounds = slices.Compact(bounds)
	for i, end := range bounds[1:] {
		batches = append(batches, all[bounds[i]:end])
	}
	return batches
}

// stepsOf returns a step for each batch. A batch runs as soon as its records and all earlier ones have arrived.
func stepsOf(batches [][]arrival) (steps []scripted.Step) {
	clock := scripted.Clock
	for _, arrivals := range batches {
		records := map[batch.Partition][]batch.Record{}
		for _, a := range arrivals {
			records[a.partition] = append(records[a.partition], a.record)
			if a.clock.After(clock) {
				clock = a.clock
			}
		}
		steps = append(steps, scripted.Step{Clock: clock, Records: records})
	}
	return steps
}
