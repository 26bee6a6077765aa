// Package shapes tests deployments in which a program has edited the Go types that it stores.
package shapes

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/memsource"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// payment is what all versions of the stored type mean.
type payment struct {
	N, Cents, Fee, Balance int64
	Tip                    int64 // only some versions have it
}

func (p payment) plus(q payment) payment {
	return payment{q.N, p.Cents + q.Cents, p.Fee + q.Fee, p.Balance + q.Balance, p.Tip + q.Tip}
}

// version is one version of the stored type.
type version[T any] interface {
	of(payment) T
	meaning() payment
}

// memo makes values large enough for the layouts of large keys.
const memo = "a text that every stored payment has to keep, whatever the edit"

type wallet struct {
	Balance int64
	Memo    string
}

func (w wallet) balance() int64 {
	if w.Memo != memo {
		return -1
	}
	return w.Balance
}

type original struct {
	N      int64
	Cents  int32
	Fee    int32
	Wallet wallet
}

func (original) of(p payment) original {
	return original{p.N, int32(p.Cents), int32(p.Fee), wallet{p.Balance, memo}}
}

func (v original) meaning() payment {
	return payment{v.N, int64(v.Cents), int64(v.Fee), v.Wallet.balance(), 0}
}

// reordered has the same kinds at the same positions, so its codec would read an original without an error.
type reordered struct {
	N      int64
	Fee    int32
	Cents  int32
	Wallet wallet
}

func (reordered) of(p payment) reordered {
	return reordered{p.N, int32(p.Fee), int32(p.Cents), wallet{p.Balance, memo}}
}

func (v reordered) meaning() payment {
	return payment{v.N, int64(v.Cents), int64(v.Fee), v.Wallet.balance(), 0}
}

// grown has a new field and two wider ones.
type grown struct {
	N      int64
	Tip    int64
	Cents  int64
	Fee    float64
	Wallet wallet
}

func (grown) of(p payment) grown {
	return grown{p.N, p.Tip, p.Cents, float64(p.Fee), wallet{p.Balance, memo}}
}

func (v grown) meaning() payment {
	return payment{v.N, v.Cents, int64(v.Fee), v.Wallet.balance(), v.Tip}
}

// reworked has lost one nested field, and has another one under a new name and in a new unit.
type reworked struct {
	N      int64
	Cents  int32
	Fee    int32
	Wallet struct{ Mills int64 }
}

func (reworked) of(p payment) reworked {
	return reworked{p.N, int32(p.Cents), int32(p.Fee), struct{ Mills int64 }{10 * p.Balance}}
}

func (v reworked) meaning() payment {
	return payment{v.N, int64(v.Cents), int64(v.Fee), v.Wallet.Mills / 10, 0}
}

func convert[T version[T]](old original) (T, error) { return (*new(T)).of(old.meaning()), nil }

// service is the data directory, the input and the output of a pipeline. Its input comes in rounds that have the same keys.
type service struct {
	t     *testing.T
	dir   string
	round int64 // the number of records in each
	input *memsource.Source
	out   sinktest.Memory

	eventTime func(payment) time.Time
}

func newService(t *testing.T, round int64) *service {
	s := &service{t: t, dir: t.TempDir(), round: round, input: memsource.New("in")}
	s.eventTime = s.time
	return s
}

func (s *service) partition() *memsource.Part {
	return s.input.Part(batch.Partition{Source: "in", Topic: "payments"})
}

// paymentAt returns the record with an offset. Those of the first round have no tip.
func (s *service) paymentAt(n int64) payment { return payment{n, 500 + n, 1 + n%7, 7 * n, n / s.round} }

func (p payment) json() []byte {
	const format = `{"n":%d,"cents":%d,"fee":%d,"balance":%d,"tip":%d,"wallet":{"balance":0,"memo":""}}`
	return fmt.Appendf(nil, format, p.N, p.Cents, p.Fee, p.Balance, p.Tip)
}

func (s *service) produce() { s.produceOnly(s.round) }

func (s *service) produceOnly(records int64) {
	part := s.partition()
	for range records {
		part.Records = append(part.Records, batch.Record{Offset: part.End(), Value: s.paymentAt(part.End()).json()})
	}
}

func (s *service) deleteInput() {
	part := s.partition()
	part.Start.Next = part.End()
	part.Records = nil
}

// key gives every fifth record the key 0, and each other record of a round a key of its own.
func (s *service) key(p payment) int64 {
	if p.N%5 == 0 {
		return 0
	}
	return p.N % s.round
}

// time puts the records of the second round between those of the first.
func (s *service) time(p payment) time.Time {
	return time.UnixMilli(1e12 + p.N%s.round*1000 + p.N/s.round*2500)
}

type source struct{ records *memsource.Source }

func (source) Describe() string { return "payments" }

func (s source) Open(string, emitter.Framing, emitter.Env) (emitter.Emitter, error) {
	return s.records.Open(), nil
}

func (s source) Survey(
	context.Context, string, emitter.Framing, emitter.Env, emitter.SurveyQuery,
) (all []emitter.Survey, _ error) {
	for _, at := range s.records.Open().Status() {
		all = append(all, emitter.Survey{Partition: at.Partition, Start: at.Start, Begin: at.Start, End: at.End, LogEnd: at.End})
	}
	return all, nil
}

type target struct{ memory *sinktest.Memory }

func (target) Describe() string                                      { return "memory" }
func (t target) Open(string, string, emitter.Env) (sink.Sink, error) { return t.memory.Open() }

func (target) Encode(line string, r *sink.Record) error {
	r.Value = []byte(line)
	return nil
}

// program declares operators, and returns the streams of their results.
type program func(*service, engine.Stream[payment]) []engine.Stream[string]

func (s *service) pipeline(declare program, opts ...engine.PipelineOption) *engine.Pipeline {
	batching := engine.WithBatching(engine.Batching{MaxRecords: s.round * 3 / 4})
	p := engine.New("payments", append(opts, batching)...)
	in := engine.From(p, "in", source{s.input}, codec.JSON[payment]()).EventTime(s.eventTime, 24*time.Hour)
	results := declare(s, in)
	engine.To(engine.Merge(results[0], results[1:]...), "out", target{&s.out})
	return p
}

func (s *service) try(p *engine.Pipeline) error {
	return engine.Run(s.t.Context(), p, engine.Options{DataDir: s.dir, UntilCaughtUp: true})
}

// run processes one more round.
func (s *service) run(declare program, opts ...engine.PipelineOption) {
	s.t.Helper()
	s.produce()
	if err := s.try(s.pipeline(declare, opts...)); err != nil {
		s.t.Fatal(err)
	}
}

// finish processes a last round, releases all that waits, and returns the sorted output of all rounds.
func (s *service) finish(declare program, opts ...engine.PipelineOption) []string {
	s.t.Helper()
	s.produce()
	o := engine.Options{DataDir: s.dir, UntilCaughtUp: true, Drain: true}
	if err := engine.Run(s.t.Context(), s.pipeline(declare, opts...), o); err != nil {
		s.t.Fatal(err)
	}
	return slices.Sorted(slices.Values(s.output()))
}

func (s *service) output() (lines []string) {
	records, err := s.out.Records(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	for _, r := range records {
		lines = append(lines, string(r.Value))
	}
	return lines
}

// refusal returns the message with which a start refuses the store.
func (s *service) refusal(declare program, opts ...engine.PipelineOption) string {
	s.t.Helper()
	err := s.try(s.pipeline(declare, opts...))
	if batch.CodeOf(err) != batch.CodePlanChanged {
		s.t.Fatalf("the start gives %v, want plan_changed", err)
	}
	return err.Error()
}

// verify replays the batches of a program, and returns the txid of the first.
func (s *service) verify(declare program) batch.Txid {
	s.t.Helper()
	at := admin.Target{Pipeline: s.pipeline(declare), DataDir: s.dir}
	report, err := admin.Verify(s.t.Context(), at, admin.VerifyOptions{})
	if err != nil || report.Batches == 0 {
		s.t.Fatalf("replay: %+v, %v", report, err)
	}
	return report.From
}

// advised does what a user would: it declares the first migration that a message shows.
func advised[T version[T]](t *testing.T, message string) engine.PipelineOption {
	t.Helper()
	_, code, found := strings.Cut(message, "engine.WithMigration(")
	if !found {
		t.Fatalf("no migration in %s", message)
	}
	code, _, _ = strings.Cut(code, "\n")
	m := engine.Migration{Name: "edit"}
	m.Accept = strings.Contains(code, "Accept: true")
	m.FromInput = strings.Contains(code, "FromInput: true")
	if list := regexp.MustCompile(`Rebuild: \[\]string\{"(.*?)"\}`).FindStringSubmatch(code); list != nil {
		m.Rebuild = strings.Split(list[1], `", "`)
	}
	for _, call := range regexp.MustCompile(`engine.Convert\("(.*?)"`).FindAllStringSubmatch(code, -1) {
		m.Convert = append(m.Convert, engine.Convert(call[1], convert[T]))
	}
	return engine.WithMigration(m)
}

// unedited returns the output of two rounds of one program.
func unedited(t *testing.T, round int64, declare program) []string {
	s := newService(t, round)
	s.run(declare)
	return s.finish(declare)
}

func expectLines(t *testing.T, got, want []string) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("line %d is %.300s, want %.300s", i, got[i], want[i])
		}
	}
	if len(got) != len(want) || len(want) == 0 {
		t.Fatalf("%d lines, want %d", len(got), len(want))
	}
}

func expectText(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in %s", part, text)
		}
	}
}
