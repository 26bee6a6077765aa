//go:build realkafka && realsql && realredis

package remedies

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/state/redisstate"
	"github.com/tridentd/tridentd/state/sqlstate"
	"github.com/tridentd/tridentd/txstate/pgjournal"
)

// serviceVar holds a service as JSON. With it, the test binary is that program.
const serviceVar = "KEPTOUTPUT_SERVICE"

func TestMain(m *testing.M) {
	if text := os.Getenv(serviceVar); text != "" {
		var s service
		if err := json.Unmarshal([]byte(text), &s); err != nil {
			panic(err)
		}
		os.Exit(cli.Execute(context.Background(), os.Args[1:], os.Stdout, os.Stderr, s.pipeline()))
	}
	m.Run()
}

// service is a program that asks the test's HTTP server for the accounts of each payment, and counts them. It also
// reports its steps to that server, which may kill it there.
type service struct {
	Name, Server, Postgres, Redis string
	Brokers                       []string
	Payments, Approved, Totals    string // topics
	Journal, Cluster              bool
}

func (s service) pipeline() *engine.Pipeline {
	const lease = 6 * time.Second // the least that brokers accept by default
	k := kafka.New(s.Brokers...)
	opts := []engine.PipelineOption{engine.WithBatching(engine.Batching{MaxRecords: 1})}
	if s.Journal {
		opts = append(opts, engine.WithLedger(engine.Ledger{In: pgjournal.New(s.Postgres).Lease(lease)}))
	}
	if s.Cluster {
		opts = append(opts, engine.WithLedger(engine.Ledger{In: k.Journal().Lease(lease)}),
			engine.WithCluster(engine.Cluster{Slots: 2}), engine.DeliveredBySlots("audit"))
	}
	p := engine.New(s.Name, opts...)
	payments := engine.From(p, "payments", k.Topics(s.Payments), codec.String())
	accounts := engine.FlatMap(payments, func(id string) []string { return strings.Fields(s.get("/answer/" + id)) })
	rows := engine.Map(accounts, func(k string) row { return row{k, 1} })
	key := func(r row) string { return r.K }
	engine.To(rows, "approved", watchedTarget{kafka.JSON(k, s.Approved, key), s})
	engine.To(rows, "audit", sqlsink.Postgres[row](s.Postgres, "audit", "k", "n").CreateTable())

	totals := counted(accounts, "counts", watchedState{sqlstate.Postgres(s.Postgres).Table("counts").CreateTable(), s})
	engine.UpsertTo(totals, "to_hash", redisstate.Rows[row](redisstate.Redis(s.Redis).Key(s.Name), "k"))
	engine.UpsertTo(totals, "to_table", sqlsink.Postgres[row](s.Postgres, "totals", "k", "n").Key("k").CreateTable())
	engine.UpsertTo(totals, "to_topic", kafka.JSON(k, s.Totals, func(r row) string {
		if slices.Contains(os.Args, "keep-output") {
			s.get("/step/between-sinks")
		}
		return r.K
	}))
	return p
}

func (s service) get(path string) string {
	request, err := http.NewRequestWithContext(context.Background(), http.MethodGet, s.Server+path, nil)
	if err != nil {
		panic(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		panic(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		panic(err)
	}
	return string(body)
}

// watchedTarget is the target that commits first.
type watchedTarget struct {
	engine.Target[row]
	service service
}

func (w watchedTarget) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	opened, err := w.Target.Open(pipeline, name, env)
	return watchedSink{opened, w.service}, err
}

type watchedSink struct {
	sink.Sink
	service service
}

func (w watchedSink) Claim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	defer w.service.get("/step/claimed")
	return w.Sink.Claim(ctx, epoch)
}

func (w watchedSink) Commit(ctx context.Context) error {
	err := w.Sink.Commit(ctx)
	if err == nil {
		w.service.get("/step/first-commit")
	}
	return err
}

func (w watchedSink) Close(ctx context.Context) error {
	w.service.get("/step/closing")
	return w.Sink.Close(ctx)
}

// watchedState is the target that commits last.
type watchedState struct {
	engine.Outside
	service service
}

func (w watchedState) Open(pipeline string, s state.Schema, env emitter.Env) (sink.Table, error) {
	opened, err := w.Outside.Open(pipeline, s, env)
	return &watchedTable{Table: opened, service: w.service}, err
}

type watchedTable struct {
	sink.Table
	service service
	hasRows bool // a table also commits empty batches
}

func (w *watchedTable) Prepare(ctx context.Context, out *sink.Output) error {
	w.hasRows = out.Count > 0
	return w.Table.Prepare(ctx, out)
}

func (w *watchedTable) Commit(ctx context.Context) error {
	err := w.Table.Commit(ctx)
	if err == nil && w.hasRows {
		w.service.get("/step/last-commit")
	}
	return err
}

func (w *watchedTable) Refill(ctx context.Context, r sink.Refill) error {
	w.service.get("/step/before-state")
	defer w.service.get("/step/after-state")
	return w.Table.Refill(ctx, r)
}
