// Package sinktap remembers the Go values from which the records of sinks were encoded, for package enginetest. A test
// can thus read them whatever the format of the target is.
package sinktap

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// Tap belongs to a pipeline. Its zero value records nothing.
type Tap struct {
	turn sync.Mutex // held during Record
	log  atomic.Pointer[Log]
}

// Record calls run, and returns what the pipeline's tasks have encoded meanwhile. Concurrent calls take turns.
func (t *Tap) Record(run func()) *Log {
	t.turn.Lock()
	defer t.turn.Unlock()
	l := &Log{tasks: map[output]map[TaskID]*Task{}}
	t.log.Store(l)
	defer t.log.Store(nil)
	run()
	return l
}

// TaskID identifies a task within its batch.
type TaskID struct {
	Stage, Shard int
	Partition    batch.Partition
}

func (a TaskID) compare(b TaskID) int {
	return cmp.Or(cmp.Compare(a.Stage, b.Stage), cmp.Compare(a.Shard, b.Shard), a.Partition.Compare(b.Partition))
}

// Begin starts the list of one task's values for a sink, in place of the list of an earlier attempt. It returns nil
// unless Record is running.
func (t *Tap) Begin(sinkName string, txid batch.Txid, id TaskID) *Task {
	l := t.log.Load()
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	of := output{sinkName, txid}
	if l.tasks[of] == nil {
		l.tasks[of] = map[TaskID]*Task{}
	}
	task := &Task{values: map[content][]any{}}
	l.tasks[of][id] = task
	return task
}

// Task holds the values that one task has encoded for one sink. It is not safe for concurrent use.
type Task struct {
	values map[content][]any // in order of arrival
}

// Add notes that v was encoded as r.
func (t *Task) Add(r *sink.Record, v any) {
	c := contentOf(r)
	t.values[c] = append(t.values[c], v)
}

// content is the part of a record that stays the same on its way to the sink.
type content struct{ topic, key, value string }

func contentOf(r *sink.Record) content { return content{r.Topic, string(r.Key), string(r.Value)} }

// output identifies what one batch sends to one sink.
type output struct {
	sink string
	txid batch.Txid
}

// Log holds the values of one run.
type Log struct {
	mu    sync.Mutex // guards tasks during the run; a leaf
	tasks map[output]map[TaskID]*Task
}

// Values returns the value of each record that a batch has sent to a sink. Values with equal records are assigned in
// the order of their tasks. ok is false if a record was not encoded from a Go value.
func (l *Log) Values(sinkName string, txid batch.Txid, records []sink.Record) (values []any, ok bool) {
	tasks := l.tasks[output{sinkName, txid}]
	left := map[content][]any{}
	for _, id := range slices.SortedFunc(maps.Keys(tasks), TaskID.compare) {
		for c, list := range tasks[id].values { // order: it fills a map
			left[c] = append(left[c], list...)
		}
	}
	for i := range records {
		c := contentOf(&records[i])
		if len(left[c]) == 0 {
			return nil, false
		}
		values = append(values, left[c][0])
		left[c] = left[c][1:]
	}
	return values, true
}
