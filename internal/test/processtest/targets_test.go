//go:build realkafka && realzk && realsql && realredis

package processtest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	_ "github.com/tridentd/tridentd/connect/blob/s3" // for the workers, which run this binary
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

const allTargets = totalsOnly + `  counts:
    from: events
    steps:
      - group_by: [user]
      - aggregate: {n: count()}
states:
  totals: {postgres: {url: %q, table: totals}}
  counts: {redis: {url: "redis://%s", key: counts}}
sinks:
  archive: {from: events, fields: [id], file: {dir: %q, commit_every: 0s}}
  hook: {from: events, fields: [id], http: {url: %q}}
zookeeper: {servers: [%q]}
`

const bucketName = "lake"

type idRow struct{ ID int64 }

// webhook keeps the last body of each idempotency key.
type webhook struct {
	mu     sync.Mutex
	bodies map[string][]idRow
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var rows []idRow
	if err := json.NewDecoder(r.Body).Decode(&rows); err != nil && r.Method == http.MethodPost {
		w.WriteHeader(http.StatusServiceUnavailable) // the sender was killed
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.bodies[r.Header.Get("Idempotency-Key")] = rows
}

func (h *webhook) rows() []idRow {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Concat(slices.Collect(maps.Values(h.bodies))...)
}

func TestEachKindOfTargetIsExactAfterTheMasterIsKilled(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it starts three servers; set %s=1", testenv.FullVar)
	}
	pg, cache := testenv.OwnPostgres(t), testenv.OwnRedis(t)
	store, archive := newBucket(t)
	hook := &webhook{bodies: map[string][]idRow{}}
	service := httptest.NewServer(hook)
	t.Cleanup(service.Close)
	c := newCluster(t, testenv.Kafka(t), 2, sharedLease,
		fmt.Sprintf(allTargets, pg.URL, cache.Addr, archive, service.URL, testenv.ZooKeeper(t).Addr))
	finish := c.startLoad()
	c.start()
	c.start()
	c.kill(c.awaitProgress())
	c.start()
	c.awaitProgress()
	n := finish()
	master := c.awaitIdle()
	want := c.query(master, n)
	c.checkAnswers(master, []totals{want})
	c.awaitMirrors(master, n)
	metrics := map[string]float64{}
	for name, value := range map[string]float64{"cluster_workers": 2, "worker_slots": 1} {
		series := fmt.Sprintf("tridentd_%s{pipeline=%q}", name, c.name)
		c.await(series, func() error {
			if err := c.readMetrics(t.Context(), master, metrics, series); err != nil || metrics[series] == value {
				return err
			}
			return fmt.Errorf("it is %g, want %g", metrics[series], value)
		})
	}
	c.stop(c.workers...)

	if got := c.tableRows(pg.URL); !maps.Equal(got, want.byUser) {
		t.Errorf("PostgreSQL holds %v, want %v", got, want.byUser)
	}
	client := redis.NewClient(&redis.Options{Addr: cache.Addr})
	defer client.Close()
	got, err := client.HGetAll(t.Context(), "counts").Result()
	c.must(err)
	counts := map[string]string{}
	for user, s := range want.byUser {
		counts[strconv.FormatInt(user, 10)] = strconv.FormatInt(s.n, 10)
	}
	if !maps.Equal(got, counts) {
		t.Errorf("Redis holds %v, want %v", got, counts)
	}
	for target, rows := range map[string][]idRow{"the bucket": c.bucketRows(store), "the webhook": hook.rows()} {
		seen := map[int64]bool{}
		for _, r := range rows {
			seen[r.ID] = true
		}
		maps.DeleteFunc(seen, func(id int64, _ bool) bool { return id >= n })
		if len(rows) != int(n) || len(seen) != int(n) {
			t.Errorf("%s has %d rows with %d of the %d events", target, len(rows), len(seen), n)
		}
	}
}

// awaitMirrors waits until the consumer group and ZooKeeper hold the offsets after n events.
func (c *cluster) awaitMirrors(master *worker, n int64) {
	c.t.Helper()
	c.await("the mirrors", func() error {
		return c.call(master, func(ctx context.Context, client *server.Client) error {
			offsets, err := client.Offsets(ctx)
			if err == nil && len(offsets.Partitions) != partitions {
				err = fmt.Errorf("the offsets are %+v", offsets)
			}
			for _, p := range offsets.Partitions {
				for _, m := range []*server.MirroredOffset{p.Group, p.ZooKeeper} {
					if m == nil || m.Next != n/partitions {
						return fmt.Errorf("the group has %+v and ZooKeeper %+v, want %d", p.Group, p.ZooKeeper, n/partitions)
					}
				}
			}
			return err
		})
	})
}

func (c *cluster) tableRows(url string) map[int64]sum {
	conn, err := pgx.Connect(c.t.Context(), url)
	c.must(err)
	defer conn.Close(c.t.Context())
	rows, err := conn.Query(c.t.Context(), `SELECT "user"::text::bigint, n::bigint, total::text::bigint FROM totals`)
	c.must(err)
	var user int64
	var s sum
	all := map[int64]sum{}
	_, err = pgx.ForEachRow(rows, []any{&user, &s.n, &s.total}, func() error { all[user] = s; return nil })
	c.must(err)
	return all
}

// newBucket starts an S3 server, and returns a client and the URL of a prefix in an empty bucket.
func newBucket(t *testing.T) (*s3.Client, string) {
	server := testenv.OwnS3(t)
	cfg, err := config.LoadDefaultConfig(t.Context(), config.WithRegion("us-east-1"),
		config.WithBaseEndpoint(server.Endpoint))
	if err != nil {
		t.Fatal(err)
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) {
		o.UsePathStyle, o.DisableLogOutputChecksumValidationSkipped = true, true
	})
	if _, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new(bucketName)}); err != nil {
		t.Fatal(err)
	}
	return client, server.URL(bucketName, "events")
}

func (c *cluster) bucketRows(client *s3.Client) (rows []idRow) {
	list, err := client.ListObjectsV2(c.t.Context(),
		&s3.ListObjectsV2Input{Bucket: new(bucketName), Prefix: new("events/archive-")})
	c.must(err)
	for _, object := range list.Contents {
		file, err := client.GetObject(c.t.Context(), &s3.GetObjectInput{Bucket: new(bucketName), Key: object.Key})
		c.must(err)
		for lines := json.NewDecoder(file.Body); lines.More(); {
			var r idRow
			c.must(lines.Decode(&r))
			rows = append(rows, r)
		}
		c.must(file.Body.Close())
	}
	return rows
}
