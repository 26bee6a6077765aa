package schema

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// contextual is a registry without a network in which the ID 1 is a refund in the default context. In the context .eu it
// is an order of the subject t-value.
type contextual struct {
	learns      time.Time // when it gets the order; zero for never
	hasSubject  bool      // it has an earlier version of :.eu:t-value
	refundOwner string    // by default, a record name
	noContexts  bool      // it lists only the default context
	forbids     []string  // paths

	namesOwner bool // an answer has the schema's subject, as from newer servers
	refuses    bool // it does not fall back to the default context
}

func (c *contextual) RoundTrip(req *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	status, answer := c.answer(req.URL.Path, req.FormValue("subject"))
	w.WriteHeader(status)
	err := json.NewEncoder(w).Encode(answer)
	return w.Result(), err
}

func (c *contextual) answer(path, subject string) (int, any) {
	const qualified = ":.eu:t-value"
	missing := map[string]int{"error_code": sr.ErrSchemaNotFound.Code}
	hasOrder := !c.learns.IsZero() && !time.Now().Before(c.learns)
	owner := "shop.Refund"
	field := "refund"
	if c.refundOwner != "" {
		owner = c.refundOwner
	} else if hasOrder && subject != "" {
		owner = qualified
		field = "order"
	}
	switch {
	case slices.Contains(c.forbids, path):
		return http.StatusForbidden, nil
	case path == "/contexts" && c.noContexts:
		return http.StatusOK, []string{"."}
	case path == "/contexts":
		return http.StatusOK, []string{".", ".eu"}
	case path == "/subjects/t-value/versions/latest" && c.hasSubject:
		return http.StatusOK, map[string]string{"subject": qualified}
	case !strings.HasPrefix(path, "/schemas/ids/1"):
		return http.StatusNotFound, missing
	case subject != "" && unqualified(owner) != "t-value" && (c.refuses || subject == qualified):
		return http.StatusNotFound, missing
	case path == "/schemas/ids/1/subjects":
		return http.StatusOK, []string{owner}
	}
	found := map[string]string{"schema": `{"type":"record","name":"R","fields":[{"name":"` + field + `","type":"int"}]}`}
	if c.namesOwner {
		found["subject"] = owner
	}
	return http.StatusOK, found
}

// read returns the field of the schema that a new client gets for the ID 1.
func (c *contextual) read(t *testing.T, l *schemaid.Lookups) (field string, err error) {
	t.Helper()
	r := newRegistry(t, "http://replica")
	r.lag = newLag(defaultMaxLag)
	client, err := sr.NewClient(sr.URLs("http://replica"), sr.HTTPClient(&http.Client{Transport: c}))
	if err != nil {
		t.Fatal(err)
	}
	r.clients = []*sr.Client{client}
	var cache schemaid.Cache[string]
	get := func(l *schemaid.Lookups) string {
		cache.SetLookups(l)
		record := &batch.Record{Value: AppendID(nil, 1)}
		return cache.Get(record, record.Value, func(ctx context.Context, tag []byte) (string, bool) {
			s, failure := lookups{r}.AvroOf(ctx, tag)
			err = failure
			switch {
			case err != nil:
				return "", schemacodec.Lasts(err)
			case s.Has("order"):
				return "order", true
			}
			return "refund", true
		})
	}
	if !l.Repeats { // so that the range gets its schema from the cache
		get(&schemaid.Lookups{Topic: l.Topic})
	}
	field = get(l)
	return field, err
}

// forEachServer runs a test with a fake clock for each way in which a registry answers.
func forEachServer(t *testing.T, test func(*testing.T, *contextual)) {
	for name, server := range map[string]contextual{
		"falls back":         {},
		"names the subject":  {namesOwner: true},
		"refuses":            {refuses: true},
		"hides its contexts": {forbids: []string{"/contexts"}},
		"refuses and hides":  {refuses: true, forbids: []string{"/contexts"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, &server) })
		})
	}
}

func (c *contextual) expect(t *testing.T, l *schemaid.Lookups, want string, within time.Duration) {
	t.Helper()
	began := time.Now()
	got, err := c.read(t, l)
	if took := time.Since(began); got != want || took > within {
		t.Errorf("got %q, %v after %v, want %q within %v", got, err, took, want, within)
	}
}

func newRange() *schemaid.Lookups { return &schemaid.Lookups{Topic: "t"} }

func replayOf(first *schemaid.Lookups) *schemaid.Lookups {
	l := &schemaid.Lookups{Topic: first.Topic, Repeats: true}
	l.SetUnknown(first.Unknown())
	return l
}

func TestALateReplicaDoesNotGiveTheDefaultContextsSchema(t *testing.T) {
	forEachServer(t, func(t *testing.T, c *contextual) {
		c.learns = time.Now().Add(5 * time.Second)
		c.expect(t, newRange(), "order", 5*time.Second+longestPause)
	})
}

func TestALateReplicaThatHidesSubjectsIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := contextual{learns: time.Now().Add(5 * time.Second), forbids: []string{"/schemas/ids/1/subjects"}}
		c.expect(t, newRange(), "order", defaultMaxLag)
	})
}

func TestASubjectInAContextNeverGetsTheDefaultContextsSchema(t *testing.T) {
	forEachServer(t, func(t *testing.T, c *contextual) {
		c.hasSubject = true
		l := newRange()
		got, err := c.read(t, l)
		failure, failsTheBatch := errors.AsType[*batch.Error](err)
		if !failsTheBatch || failure.Kind != batch.Transient || failure.Remedy != chooseAContext {
			t.Errorf("got %q, %v, want the batch to be retried", got, err)
		}
		c.learns = time.Now()
		c.expect(t, l, "order", 0)
	})
}

func TestALateReplicaThatHasTheSubjectFailsNoBatch(t *testing.T) {
	forEachServer(t, func(t *testing.T, c *contextual) {
		c.hasSubject = true
		c.learns = time.Now().Add(5 * time.Second)
		c.expect(t, newRange(), "order", 5*time.Second+longestPause)
	})
}

func TestACertainSchemaIsNotWaitedFor(t *testing.T) {
	forEachServer(t, func(t *testing.T, c *contextual) {
		c.refundOwner = "t-value"
		c.expect(t, newRange(), "refund", 0)

		c.refundOwner = "" // the schemas are under record names
		c.noContexts = true
		c.forbids = nil
		c.expect(t, newRange(), "refund", 0)
	})
}

func TestAReplayKeepsTheDefaultContext(t *testing.T) {
	forEachServer(t, func(t *testing.T, c *contextual) {
		first := newRange()
		c.expect(t, first, "refund", defaultMaxLag)
		c.learns = time.Now()
		c.expect(t, replayOf(first), "refund", 0)
	})
}

func TestAReplayNeverFallsBackToTheDefaultContext(t *testing.T) {
	forEachServer(t, func(t *testing.T, c *contextual) {
		c.learns = time.Now()
		first := newRange()
		c.expect(t, first, "order", 0)
		c.expect(t, replayOf(first), "order", 0)
		c.learns = time.Time{}
		if got, err := c.read(t, replayOf(first)); !errors.Is(err, schemaid.ErrWasKnown) {
			t.Errorf("after a hard deletion: %q, %v", got, err)
		}
	})
}

func TestAReplayRefusesAContextThatHasAppeared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := newRange()
		(&contextual{noContexts: true}).expect(t, first, "refund", 0)
		c := contextual{learns: time.Now()}
		if got, err := c.read(t, replayOf(first)); batch.CodeOf(err) != batch.CodeUnreplayable {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestAURLThatNamesAContextIsTrusted(t *testing.T) {
	for _, name := range []string{".eu", ":.:"} {
		prefix := "/contexts/" + name
		r := scripted(t, map[string]string{
			prefix + "/contexts":      `200 [".",".eu"]`,
			prefix + "/schemas/ids/1": `200 {"schema":"\"int\""}`,
		})
		r.cfg.URLs[0] += prefix
		l := newRange()
		_, err := r.avroNumbered(schemaid.Request{Lookups: l}.NewContext(t.Context()), 1)
		if err != nil || l.Unknown() != "" {
			t.Errorf("%s: %v, and the ledger gets %q", name, err, l.Unknown())
		}
	}
}
