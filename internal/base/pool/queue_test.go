package pool

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
)

type job struct {
	prepare func()
	finish  func() error
}

func (j job) Prepare()      { j.prepare() }
func (j job) Finish() error { return j.finish() }

// Each job waits until the next is prepared, so they must run together, and they end in reverse order.
func TestJobsFinishInOrderUpToTheFirstError(t *testing.T) {
	const jobs, failing = 5, 2
	var prepared [jobs + 1]chan struct{}
	for i := range prepared {
		prepared[i] = make(chan struct{})
	}
	close(prepared[jobs])
	failure := errors.New("failure")
	q := Queue{Limit: jobs - 1}
	var finished []int
	for i := range jobs {
		prepare := func() {
			<-prepared[i+1]
			close(prepared[i])
		}
		finish := func() error {
			finished = append(finished, i)
			if i == failing {
				return failure
			}
			return nil
		}
		if err := q.Add(job{prepare, finish}); err != nil {
			t.Fatal(err)
		}
	}
	if len(finished) != 1 {
		t.Errorf("the limit has made the jobs %v finish", finished)
	}
	err := cmp.Or(q.Drain(), q.Drain())
	if !errors.Is(err, failure) || !slices.Equal(finished, []int{0, 1, 2}) {
		t.Errorf("the jobs %v have finished, with the error %v", finished, err)
	}
}

func TestPanicReachesTheOwner(t *testing.T) {
	for want, prepare := range map[string]func(){"broken": func() { panic("broken") }, "Goexit": runtime.Goexit} {
		t.Run(want, func(t *testing.T) {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("the panic is %s", got)
				}
			}()
			var q Queue
			t.Errorf("Add has returned %v", q.Add(job{prepare, func() error { return nil }}))
		})
	}
}
