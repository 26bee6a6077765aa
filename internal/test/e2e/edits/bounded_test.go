package edits

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// bounded holds a version's use of the SQL that keeps a bounded state. The zero value uses none.
type bounded struct {
	enabled   bool
	eventTime eventTime
	offset    time.Duration // of the hours
	ttlDays   int           // longer than any test's input, so that no duplicate counts
}

// eventTime is one of the ways to declare the time of an order.
type eventTime int

var eventTimes = [...]struct{ columns, options, expression string }{
	{"at timestamptz", "event_time = 'at', lateness = '0s'", "at"},
	{`"meta.at" timestamptz`, "event_time = 'meta.at', lateness = '0s'", `"meta.at"`},
	{
		"seconds bigint, placed timestamptz GENERATED ALWAYS AS (to_timestamp(seconds)) STORED",
		"event_time = 'placed', lateness = '0s', compute_generated = true", "placed",
	},
}

func (e eventTime) String() string { return eventTimes[e].expression }

// lookup says where a total finds the weight of an item.
type lookup int

const (
	noLookup lookup = iota
	current
	asOf
)

// versionSpan is the time between two versions of a weight.
const versionSpan = 90 * time.Minute

func (l lookup) weight(o order) int {
	switch l {
	case current:
		return 1 + o.Item%3
	case asOf:
		return 1 + (o.Item+int(o.At.Sub(opening)/versionSpan))%4
	default:
		return 1
	}
}

func (l lookup) join(at eventTime) string {
	switch l {
	case current:
		return " JOIN weights FOR SYSTEM_TIME AS OF proctime() w ON w.article = item"
	case asOf:
		return fmt.Sprintf(" JOIN versions FOR SYSTEM_TIME AS OF %s w ON w.article = item", at)
	default:
		return ""
	}
}

// useBoundedSQL changes the first version, and fills the topics of its tables.
func (w *world) useBoundedSQL(seed uint64) {
	w.file.bounded = bounded{
		enabled:   true,
		eventTime: eventTime(seed % uint64(len(eventTimes))),
		offset:    time.Duration(1+w.rand.IntN(3)) * 15 * time.Minute,
		ttlDays:   1,
	}
	totals := w.file.totals
	totals[0].lookup = current
	totals[1].lookup = current
	totals[3].lookup = []lookup{asOf, current}[seed%2]
	w.produceWeights("weights", current, 1)
	w.produceWeights("versions", asOf, 10) // they reach beyond the last order, so no order waits
}

func (w *world) produceWeights(topic string, l lookup, versions int) {
	var values []string
	for i := range versions * items {
		o := order{Item: i % items, At: opening.Add(time.Duration(i/items) * versionSpan)}
		values = append(values, fmt.Sprintf(`{"article":%d,"weight":%d,"since":%d}`, o.Item, l.weight(o), o.At.UnixMilli()))
	}
	w.brokers.Topic(topic, 1)
	w.brokers.Produce(topic, values...)
	w.weights += len(values)
}

func (b *bounded) edits(r *rand.Rand, t *total) []func() {
	return []func(){
		func() { t.lookup = current },
		func() { b.ttlDays = 1 + r.IntN(3) },
	}
}

// keepLookups undoes the edits that need the input: removing an as-of lookup, and changing the columns of the rows that
// wait in it.
func (v *version) keepLookups(was version) {
	for i, old := range was.totals {
		if old.lookup == asOf {
			v.totals[i].lookup = old.lookup
			v.totals[i].with = old.with
		}
	}
}

const lookupTables = `CREATE TABLE weights (article int PRIMARY KEY, weight int NOT NULL)
  WITH (connector = 'kafka', topics = 'weights', format = 'json', load = 'first');
CREATE TABLE versions (article int PRIMARY KEY, weight int NOT NULL, since timestamptz)
  WITH (connector = 'kafka', topics = 'versions', format = 'json', load = 'first', event_time = 'since', lateness = '0s', history = '1h');
`

func (b bounded) columns() string {
	return eventTimes[b.eventTime].columns + either(b.enabled, ", id int", "")
}

func (b bounded) options() string {
	dedup := fmt.Sprintf(", dedup.by = 'id', dedup.ttl = '%dd'", b.ttlDays)
	return eventTimes[b.eventTime].options + either(b.enabled, dedup, "")
}

func (b bounded) hours() string {
	offset := fmt.Sprintf(", interval '%g minutes'", b.offset.Minutes())
	return fmt.Sprintf("tumble(%s, interval '1 hour'%s)", b.eventTime, either(b.enabled, offset, ""))
}

func (b bounded) hourOf(at time.Time) time.Time {
	return at.Add(-b.offset).Truncate(time.Hour).Add(b.offset)
}

// finalViews returns two views that are never edited. Their waiting rows must survive the edits of their stream.
func (b bounded) finalViews(stream string) string {
	return fmt.Sprintf(`CREATE MATERIALIZED VIEW previous WITH (emit = 'final') AS
  SELECT id, lag(id) OVER (PARTITION BY item ORDER BY %[2]s) AS previous FROM %[1]s;
CREATE MATERIALIZED VIEW peaks WITH (emit = 'final') AS
  SELECT window_start, max(sold) AS peak
  FROM (SELECT window_start AS began, sum(item) AS sold FROM %[1]s, tumble(%[2]s, interval '5 minutes') GROUP BY 1) short,
    tumble(began, interval '20 minutes')
  GROUP BY window_start;
`, stream, b.eventTime)
}

func (w *world) checkFinalViews() {
	w.checkReleased("previous", previousOrders(w.distinct, w.watermark()))
	w.checkReleased("peaks", peaks(w.distinct, w.watermark()))
}

func previousOrders(orders []order, watermark time.Time) (rows []row) {
	latest := map[int]any{}
	for _, o := range orders {
		if o.At.Before(watermark) {
			rows = append(rows, row{"id": o.ID, "previous": latest[o.Item]})
			latest[o.Item] = o.ID
		}
	}
	return rows
}

func peaks(orders []order, watermark time.Time) (rows []row) {
	const short, long = 5 * time.Minute, 20 * time.Minute
	sold := map[time.Time]int{}
	highest := map[time.Time]int{}
	for _, o := range orders {
		inner, outer := o.At.Truncate(short), o.At.Truncate(long)
		sold[inner] += o.Item
		highest[outer] = max(highest[outer], sold[inner])
	}
	delete(highest, watermark.Truncate(long))
	for start, peak := range highest {
		rows = append(rows, row{"window_start": start.Format(time.RFC3339), "peak": peak})
	}
	return rows
}
