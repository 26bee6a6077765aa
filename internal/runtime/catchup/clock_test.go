package catchup

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

func TestClock(t *testing.T) {
	const runs = -1
	type step struct {
		second int64
		seen   Observation
		action Action
		heldAt int64
	}
	dead := Partition{Status: emitter.Status{Partition: batch.Partition{Number: 1}, End: -1, Err: errors.New("offline")}}
	withDead := func(committed, end int64) Observation {
		return Observation{Partitions: []Partition{{emitter.Status{End: end}, committed, true}, dead}}
	}
	withNewFile := func(name string) Observation {
		file := emitter.Status{Partition: batch.Partition{Topic: name}, End: 1}
		return Observation{Partitions: []Partition{dead, {Status: file, Reading: true}}}
	}
	var (
		quiet   = Observation{Partitions: []Partition{{}}}
		reached = Observation{Reached: true}
		stalled = Observation{Stalled: true}
		slow    = Observation{Stalled: true, Reached: true}
		outage  = Observation{Partitions: []Partition{dead}}
		reading = Observation{Partitions: []Partition{{Reading: true}}, Ends: map[batch.Partition]int64{{}: 9}}
	)
	var paused, backlog, receiving []step
	for second := int64(101); second < 130; second++ {
		paused = append(paused, step{second, quiet, Nothing, 50})
		backlog = append(backlog, step{second, reading, Nothing, 50})
		receiving = append(receiving, step{second, Observation{Received: 1}, Nothing, 50})
	}
	for name, steps := range map[string][]step{
		"a long backlog": append(backlog, step{900, reading, Nothing, 50}, step{901, reached, Nothing, runs}),
		"a receiver that advances": slices.Concat(receiving, []step{
			{130, Observation{Received: 2}, Nothing, 50}, {131, quiet, Nothing, 50},
		}),
		"a receiver that is stuck": slices.Concat(receiving, []step{
			{130, quiet, Nothing, 50}, {131, Observation{Received: 1}, Warn, runs},
		}),
		"a paused source": append(paused, step{130, quiet, Warn, runs}),
		"a stall":         {{101, reached, Nothing, runs}, {200, stalled, QueryEnds, 101}, {201, reached, Nothing, runs}},
		"a stall while the clock stands": {
			{200, stalled, Nothing, 50}, {201, reached, QueryEnds, 100}, {202, reached, Nothing, runs},
		},
		"every batch is slow": {{110, slow, QueryEnds, 100}, {120, slow, QueryEnds, 110}},
		"an outage": {
			{101, reached, Nothing, runs},
			{102, outage, QueryEnds, 101},
			{131, outage, Nothing, 101},
			{132, outage, Warn, runs},
			{199, outage, Nothing, runs},
			{200, quiet, QueryEnds, 199},
		},
		"a pause begins and ends": {
			{101, reached, Nothing, runs},
			{102, Observation{Paused: true}, QueryEnds, 101},
			{103, Observation{Paused: true, Reached: true}, Nothing, runs},
			{104, quiet, QueryEnds, 103},
		},
		"an outage of a second partition": {
			{101, outage, Nothing, 50},
			{131, outage, Warn, runs},
			{132, Observation{Partitions: []Partition{{Status: emitter.Status{Err: dead.Err}}, dead}}, QueryEnds, 131},
		},
		"new files next to an unreadable one are no progress": {
			{101, outage, Nothing, 50}, {120, withNewFile("a"), Nothing, 50}, {130, withNewFile("b"), Warn, runs},
		},
		"only the backlog next to an unreadable partition counts as progress": {
			{101, withDead(0, 10), Nothing, 50},
			{200, withDead(9, 20), Nothing, 50},
			{229, withDead(20, 21), Nothing, 50},
			{230, withDead(21, 22), Warn, runs},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := New(time.Unix(50, 0))
			for _, s := range append([]step{{100, quiet, QueryEnds, 50}}, steps...) {
				s.seen.Now = time.Unix(s.second, 0)
				action := c.Step(s.seen)
				heldAt := int64(runs)
				if at, held := c.Held(); held {
					heldAt = at.Unix()
				}
				if action != s.action || heldAt != s.heldAt {
					t.Fatalf("second %d: action %d, held at %d; want %d, %d", s.second, action, heldAt, s.action, s.heldAt)
				}
			}
		})
	}
}
