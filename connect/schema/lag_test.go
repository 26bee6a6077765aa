package schema

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// replica is a registry without a network, for tests with a fake clock.
type replica struct {
	learns   map[string]time.Time // when it gets the schema at each path
	requests int
}

func (p *replica) RoundTrip(req *http.Request) (*http.Response, error) {
	p.requests++
	w := httptest.NewRecorder()
	var answer any = map[string]string{"schema": avroText}
	if at, ok := p.learns[req.URL.Path]; !ok || time.Now().Before(at) {
		w.WriteHeader(http.StatusNotFound)
		answer = map[string]int{"error_code": sr.ErrSchemaNotFound.Code}
	}
	err := json.NewEncoder(w).Encode(answer)
	return w.Result(), err
}

func (p *replica) learn(id string, after time.Duration) {
	p.learns = map[string]time.Time{"/schemas/ids/" + id: time.Now().Add(after)}
}

func registryOf(t *testing.T, replicas ...*replica) *Registry {
	t.Helper()
	var cfg Config
	var clients []*sr.Client
	for _, p := range replicas {
		client, err := sr.NewClient(sr.URLs("http://replica"), sr.HTTPClient(&http.Client{Transport: p}))
		if err != nil {
			t.Fatal(err)
		}
		cfg.URLs = append(cfg.URLs, "http://replica")
		clients = append(clients, client)
	}
	r, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	r.clients = clients
	return r
}

// timed looks up an ID, and returns how long that has taken.
func timed(ctx context.Context, r *Registry, id int) (time.Duration, error) {
	began := time.Now()
	_, err := r.avroNumbered(ctx, id)
	return time.Since(began), err
}

func TestALateSchemaIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(replica)
		r := registryOf(t, p)
		for id, name := range []string{"0", "1", "2", "3", "4"} { // a wait that succeeds does not shorten the next
			p.learn(name, 9*time.Second)
			if _, err := r.avroNumbered(t.Context(), id); err != nil {
				t.Errorf("schema %d: %v", id, err)
			}
		}
	})
}

func TestAnotherReplicaIsAskedForALateSchema(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := new(replica)
		leader.learn("1", 0)
		if took, err := timed(t.Context(), registryOf(t, new(replica), leader), 1); err != nil || took != firstPause {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

func TestAnUnknownIDIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(replica)
		r := registryOf(t, p)
		if took, err := timed(t.Context(), r, 7); !errors.Is(err, ErrUnknown) || took != defaultMaxLag {
			t.Fatalf("after %v: %v", took, err)
		}
		p.requests = 0
		for range 100 {
			if took, err := timed(t.Context(), r, 7); !errors.Is(err, ErrUnknown) || took != 0 || p.requests > 0 {
				t.Fatalf("after %v and %d more requests: %v", took, p.requests, err)
			}
		}
		p.learn("7", 0)
		time.Sleep(askAgainAfter)
		if _, err := r.avroNumbered(t.Context(), 7); err != nil {
			t.Errorf("after it was registered: %v", err)
		}
	})
}

func TestArbitraryIDsNeitherStallNorCostALateSchema(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(replica)
		r := registryOf(t, p)
		random := rand.New(rand.NewPCG(1, 2))
		began := time.Now()
		for range 3 * maxUnknown {
			if _, err := r.avroNumbered(t.Context(), 2*idsAhead+random.IntN(1<<31)); !errors.Is(err, ErrUnknown) {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took > defaultMaxLag || len(r.lag.unknown) > maxUnknown {
			t.Errorf("they have waited %v, and %d are remembered", took, len(r.lag.unknown))
		}
		p.learn("12", 9*time.Second)
		if _, err := r.avroNumbered(t.Context(), 12); err != nil {
			t.Errorf("a late schema: %v", err)
		}
	})
}

func TestEndlessPlausibleIDsTakeABoundedShareOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := registryOf(t, new(replica))
		began := time.Now()
		var waited time.Duration
		for id := 1; id <= 1000; id++ {
			took, err := timed(t.Context(), r, id)
			if !errors.Is(err, ErrUnknown) {
				t.Fatal(err)
			}
			waited += took
			time.Sleep(time.Second)
		}
		if all := time.Since(began); waited > 2*defaultMaxLag+all/recoveryFactor {
			t.Errorf("they have waited %v of %v", waited, all)
		}
	})
}

// knowingID1 returns a registry that has found the ID 1.
func knowingID1(t *testing.T, p *replica) *Registry {
	t.Helper()
	r := registryOf(t, p)
	p.learn("1", 0)
	if _, err := r.avroNumbered(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestPlausibleIDsDoNotCostALateSchema(t *testing.T) {
	for name, c := range map[string]struct {
		arbitrary, id int
		late          time.Duration
	}{
		"the next ID after many": {arbitrary: 100, id: 2, late: 9 * time.Second},
		"a distant ID after two": {arbitrary: 2, id: 5000, late: 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := new(replica)
				r := knowingID1(t, p)
				for i := range c.arbitrary {
					if _, err := r.avroNumbered(t.Context(), 777+i); !errors.Is(err, ErrUnknown) {
						t.Fatal(err)
					}
				}
				p.learn(strconv.Itoa(c.id), c.late)
				if _, err := r.avroNumbered(t.Context(), c.id); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestEndlessIDsOfAllKindsTakeABoundedShareOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := knowingID1(t, new(replica))
		began := time.Now()
		var waited time.Duration
		for i := range 1000 {
			request := schemaid.Request{Lookups: &schemaid.Lookups{Topic: strconv.Itoa(i)}} // so that each ID is new
			for _, id := range []int{2, 2 * idsNext, 2 * idsAhead} {
				took, err := timed(request.NewContext(t.Context()), r, id)
				if !errors.Is(err, ErrUnknown) {
					t.Fatal(err)
				}
				waited += took
			}
			time.Sleep(time.Second)
		}
		if all := time.Since(began); waited > 5*defaultMaxLag+3*all/recoveryFactor {
			t.Errorf("they have waited %v of %v", waited, all)
		}
	})
}

func TestAWaitEndsWithItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		took, err := timed(ctx, registryOf(t, new(replica)), 1)
		if errors.Is(err, ErrUnknown) || batch.KindOf(err) != batch.Transient || took != time.Second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

func TestARangeRepeatsItsUnknownIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(replica)
		decoder := Avro[map[string]any](avroText).Registry(registryOf(t, p)).New()
		decode := func(l *schemaid.Lookups, id int) error {
			schemaid.Announce(decoder, l)
			return decoder.Decode(&batch.Record{Value: append(AppendID(nil, id), 2)}, new(map[string]any))
		}
		first := &schemaid.Lookups{Topic: "t"}
		if err := decode(first, 1); !errors.Is(err, ErrUnknown) {
			t.Fatal(err)
		}
		p.learn("1", 0)
		time.Sleep(askAgainAfter)
		if err := decode(&schemaid.Lookups{Topic: "t"}, 1); err != nil {
			t.Errorf("the next range: %v", err)
		}
		replayed := &schemaid.Lookups{Topic: "t", Repeats: true}
		replayed.SetUnknown(first.Unknown())
		for _, l := range []*schemaid.Lookups{first, replayed} {
			if err := decode(l, 1); !errors.Is(err, ErrUnknown) || batch.CodeOf(err) == batch.CodeUnreplayable {
				t.Errorf("in a replay: %t: %v", l.Repeats, err)
			}
		}
		if err := decode(replayed, 2); batch.CodeOf(err) != batch.CodeUnreplayable {
			t.Errorf("a schema that was known at first: %v", err)
		}
	})
}
