package polled_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/emittertest"
	"github.com/tridentd/tridentd/emitter/polled"
)

// memoryLog is a Log that a test can change and break.
type memoryLog struct {
	mu               sync.Mutex
	values           [][]string
	start            int64
	identity         string
	listErr, readErr error
	alter            func([]batch.Record) []batch.Record
	onList           func()
	reads, served    int
}

func (l *memoryLog) locked(f func(*memoryLog)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l)
}

func (l *memoryLog) Partitions(context.Context) (all []polled.Partition, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.onList != nil {
		l.onList()
	}
	for i, values := range l.values {
		all = append(all, polled.Partition{Number: int32(i), Start: l.start, End: int64(len(values)), Identity: l.identity})
	}
	return all, l.listErr
}

func (l *memoryLog) Read(_ context.Context, partition int32, start, end int64) (all []batch.Record, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for at := start; at < end; at++ {
		all = append(all, batch.Record{Offset: at, Timestamp: 1000 + at, Value: []byte(l.values[partition][at])})
	}
	if l.alter != nil {
		all = l.alter(all)
	}
	l.reads++
	l.served += len(all)
	return all, l.readErr
}

var first = batch.Partition{Source: "in", Topic: "events"}

func logOf(n int) *memoryLog {
	return &memoryLog{values: [][]string{slices.Repeat([]string{strings.Repeat("x", 1000)}, n)}, identity: "a"}
}

func newEmitter(t *testing.T, log polled.Log, buffer int64) emitter.Emitter {
	t.Helper()
	e, err := polled.New("events", log, polled.Every(time.Millisecond)).Open("in", emitter.Lines, emitter.Env{Buffer: buffer})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close(context.Background()) })
	return e
}

// started returns an emitter that has fetched all that it can. It needs the clock of package synctest.
func started(t *testing.T, log polled.Log, buffer int64) emitter.Emitter {
	t.Helper()
	e := newEmitter(t, log, buffer)
	starts, err := e.Open(t.Context(), nil, true)
	if err != nil {
		t.Fatal(err)
	}
	e.Admit(starts)
	synctest.Wait()
	return e
}

func TestConformance(t *testing.T) {
	for name, c := range map[string]struct {
		buffer int64
		alter  func([]batch.Record) []batch.Record
	}{
		"default":     {},
		"tiny buffer": {buffer: 1},
		"short reads": {alter: func(all []batch.Record) []batch.Record { return all[:min(len(all), 3)] }},
	} {
		t.Run(name, func(t *testing.T) {
			emittertest.Run(t, func(*testing.T) *emittertest.Source {
				log := &memoryLog{values: make([][]string, 3), alter: c.alter}
				return &emittertest.Source{
					Open:       func(t *testing.T) emitter.Emitter { return newEmitter(t, log, c.buffer) },
					Partitions: 3,
					Append: func(_ *testing.T, p int, values []string) {
						log.locked(func(l *memoryLog) { l.values[p] = append(l.values[p], values...) })
					},
					AddPartition: func(*testing.T) {
						log.locked(func(l *memoryLog) { l.values = append(l.values, nil) })
					},
				}
			})
		})
	}
}

func TestLostRecordsAreReported(t *testing.T) {
	for code, lose := range map[batch.Code]func(*memoryLog){
		batch.CodeTopicMissing: func(l *memoryLog) { l.values = nil },
		batch.CodeTopicChanged: func(l *memoryLog) { l.identity = "b" },
		batch.CodeLogTruncated: func(l *memoryLog) { l.values[0] = l.values[0][:1] },
		batch.CodeOutOfRange:   func(l *memoryLog) { l.start = 50 },
	} {
		synctest.Test(t, func(t *testing.T) {
			log := logOf(100)
			running := started(t, log, 1)
			r, _ := running.Plan(first, 0, emitter.Limit{Records: 2})
			log.locked(lose)
			time.Sleep(time.Second)
			if err := running.Err(); batch.CodeOf(err) != code {
				t.Errorf("while running: got %v, want %s", err, code)
			}
			if _, err := newEmitter(t, log, 0).Open(t.Context(), []batch.Position{r.Position()}, false); batch.CodeOf(err) != code {
				t.Errorf("at a restart: got %v, want %s", err, code)
			}
			if err := newEmitter(t, log, 0).Read(t.Context(), r, nil); batch.CodeOf(err) != batch.CodeUnreplayable {
				t.Errorf("a replay after %s: %v", code, err)
			}
		})
	}
}

func TestRecordsOfARecreatedPartitionAreNotPlanned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := logOf(3)
		log.alter = func(all []batch.Record) []batch.Record {
			log.identity = "b"
			return all
		}
		e := started(t, log, 0)
		if r, ok := e.Plan(first, 0, emitter.Limit{}); ok || batch.CodeOf(e.Err()) != batch.CodeTopicChanged {
			t.Errorf("planned %v, with the error %v", r, e.Err())
		}
	})
}

func TestWrongReadsStopTheSource(t *testing.T) {
	for want, alter := range map[string]func([]batch.Record) []batch.Record{
		"returned 0 records":     func([]batch.Record) []batch.Record { return nil },
		"returned 4 records":     func(all []batch.Record) []batch.Record { return append(all, batch.Record{Offset: 3}) },
		"offset 2 in place of 1": func(all []batch.Record) []batch.Record { return slices.Delete(all, 1, 2) },
	} {
		synctest.Test(t, func(t *testing.T) {
			log := logOf(3)
			log.alter = alter
			if err := started(t, log, 0).Err(); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}

func TestAnOutageIsShownAndRetried(t *testing.T) {
	down := errors.New("connection refused")
	for name, set := range map[string]func(*memoryLog, error){
		"Partitions": func(l *memoryLog, err error) { l.listErr = err },
		"Read":       func(l *memoryLog, err error) { l.readErr = err },
	} {
		synctest.Test(t, func(t *testing.T) {
			log := logOf(0)
			e := started(t, log, 0)
			log.locked(func(l *memoryLog) {
				set(l, down)
				l.values[0] = []string{"a", "b"}
			})
			time.Sleep(time.Minute)
			if s := e.Status()[0]; !errors.Is(s.Err, down) || s.AtEnd || e.Err() != nil {
				t.Errorf("while %s fails: %+v, %v", name, s, e.Err())
			}
			log.locked(func(l *memoryLog) {
				set(l, nil)
				if l.reads > 30 {
					t.Errorf("%d reads in a minute of failures", l.reads)
				}
			})
			time.Sleep(6 * time.Second)
			if r, _ := e.Plan(first, 0, emitter.Limit{}); r.End != 2 || e.Status()[0].Err != nil {
				t.Errorf("after %s has recovered: %v, %+v", name, r, e.Status())
			}
		})
	}
}

// hangingLog answers only the reads of partition 0.
type hangingLog struct{ *memoryLog }

func (l hangingLog) Read(ctx context.Context, partition int32, start, end int64) ([]batch.Record, error) {
	if partition == 0 {
		return l.memoryLog.Read(ctx, partition, start, end)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestHangingPartitionsDoNotStallAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := logOf(0)
		for range 9 { // more than are read at once
			log.values = append(log.values, []string{"a"})
		}
		e := started(t, hangingLog{log}, 0)
		for at := range int64(17) { // until the first reads have timed out
			log.locked(func(l *memoryLog) { l.values[0] = append(l.values[0], "a") })
			time.Sleep(2 * time.Second)
			if r, _ := e.Plan(first, at, emitter.Limit{}); r.End != at+1 {
				t.Fatalf("record %d has not been read: %v", at, r)
			}
		}
		if s := e.Status(); s[0].Err != nil || !errors.Is(s[1].Err, context.DeadlineExceeded) || e.Err() != nil {
			t.Errorf("got %+v, %v", s, e.Err())
		}
	})
}

func TestAPanicStopsTheSource(t *testing.T) {
	for method, spoil := range map[string]func(*memoryLog){
		"Partitions": func(l *memoryLog) { l.onList = func() { panic("oops") } },
		"Read":       func(l *memoryLog) { l.alter = func([]batch.Record) []batch.Record { panic("oops") } },
	} {
		synctest.Test(t, func(t *testing.T) {
			log := logOf(0)
			e := started(t, log, 0)
			log.locked(func(l *memoryLog) {
				spoil(l)
				l.values[0] = []string{"a"}
			})
			time.Sleep(time.Second)
			replayErr := e.Read(t.Context(), batch.Range{Partition: first, End: 1}, nil)
			for _, err := range []error{e.Err(), replayErr} {
				if batch.CodeOf(err) != batch.CodeUserError || !strings.Contains(err.Error(), method+" panicked: oops") {
					t.Errorf("%s: got %v", method, err)
				}
			}
		})
	}
}

func TestABacklogIsReadOnceWithinTheBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := logOf(5000)
		e := started(t, log, 100_000)
		for at := int64(0); at < 5000; {
			r, ok := e.Plan(first, at, emitter.Limit{})
			if !ok || r.End-r.Start > 125 {
				t.Fatalf("planned %v from a buffer for about 100 records", r)
			}
			if err := e.Read(t.Context(), r, func(*batch.Chunk) error { return nil }); err != nil {
				t.Fatal(err)
			}
			e.Ack(1, []batch.Range{r})
			at = r.End
			synctest.Wait()
		}
		if log.served != 5000 {
			t.Errorf("the log has served %d records", log.served)
		}
	})
}

func TestSurvey(t *testing.T) {
	log := logOf(9)
	log.start = 2
	gone := batch.Position{Partition: batch.Partition{Source: "in", Topic: "events", Number: 1}}
	source := polled.New("events", log).(emitter.Surveyed)
	got, err := source.Survey(t.Context(), "in", emitter.Lines, emitter.Env{}, emitter.SurveyQuery{Saved: []batch.Position{gone}})
	want := emitter.Survey{Partition: first, Start: 2, Begin: 2, End: 9, LogEnd: 9, At: -1, Identity: "a"}
	if err != nil || len(got) != 2 || got[0] != want || batch.CodeOf(got[1].Err) != batch.CodeTopicMissing {
		t.Errorf("got %+v, %v", got, err)
	}
}
