package effort

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type disk struct{ bytes int64 }

func (d *disk) Written() int64 { return d.bytes }

func examineKey(m *Meter, key string, rows int) {
	m.BeginKey([]byte(key))
	for range rows {
		m.Examine(1)
	}
	m.EndKey()
}

func TestUsageIsReadableWhileAStageRuns(t *testing.T) {
	var tally Tally
	var m Meter
	d := &disk{bytes: 100}
	m.Run(With(t.Context(), &tally), 3, d, func() error {
		examineKey(&m, "before", 1000)
		examineKey(&m, "large", 50_000)
		examineKey(&m, "after", 9000)
		d.bytes += 7
		u := tally.Usage()[0]
		if u.Stage != 3 || !u.Active || u.Spilled != 7 || u.Examined < 60_000-2*reportRows || u.Examined > 60_000 {
			t.Errorf("got %+v", u)
		}
		if string(u.Key) != "large" || u.KeyRows < 50_000-checkRows || u.KeyRows > 50_000 {
			t.Errorf("key %q has %d rows", u.Key, u.KeyRows)
		}
		return nil
	})
}

func TestGoroutinesAddUpTheirRowsButNotTheirTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tally Tally
		ctx := With(t.Context(), &tally)
		var all sync.WaitGroup
		for _, stage := range []int{5, 2, 5} {
			all.Go(func() {
				var m Meter
				m.Run(ctx, stage, new(disk), func() error {
					m.Read(1000)
					m.Timer()
					for range 77 {
						m.Emit()
						m.Tick()
					}
					time.Sleep(time.Second)
					return nil
				})
			})
		}
		all.Wait()
		time.Sleep(time.Minute)
		want := []Usage{
			{Stage: 2, Worked: time.Second, Records: 1000, Timers: 1, Examined: 1000, Emitted: 77},
			{Stage: 5, Worked: time.Second, Records: 2000, Timers: 2, Examined: 2000, Emitted: 154},
		}
		if got := tally.Usage(); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestCancellationUnwindsWithItsCause(t *testing.T) {
	cause := errors.New("the cause")
	for name, row := range map[string]func(*Meter){
		"examine": func(m *Meter) { m.Examine(1) },
		"emit":    (*Meter).Emit,
		"tick":    (*Meter).Tick,
		"a guard recovers the first interrupt": func(m *Meter) {
			defer m.Tick()
			defer func() { recover() }()
			m.Tick()
		},
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		var m Meter
		rows := 0
		err := m.Run(ctx, 0, nil, func() error {
			cancel(cause)
			for ; rows < 1000; rows++ {
				row(&m)
			}
			return nil
		})
		if err != cause || rows > checkRows {
			t.Errorf("%s: got %v after %d rows", name, err, rows)
		}
		m.Check() // it must not panic outside Run
	}
}

func TestOtherPanicsPassThrough(t *testing.T) {
	defer func() {
		if got := recover(); got != "a fault" {
			t.Errorf("recovered %v", got)
		}
	}()
	new(Meter).Run(t.Context(), 0, nil, func() error { panic("a fault") })
}

func TestAStageInTheBackgroundCountsItsRowsButNotItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tally Tally
		var m Meter
		ctx := With(t.Context(), &tally)
		resume := StopClock(ctx, 0)
		m.Run(ctx, 0, new(disk), func() error {
			m.Examine(5)
			time.Sleep(time.Hour)
			if u := tally.Usage()[0]; u.Worked != 0 {
				t.Errorf("in the background: %+v", u)
			}
			resume()
			time.Sleep(time.Second)
			return nil
		})
		if u := tally.Usage()[0]; u.Worked != time.Second || u.Examined != 5 {
			t.Errorf("at the end: %+v", u)
		}
	})
}
