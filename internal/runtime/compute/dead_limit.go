package compute

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink/deadletter"
)

// deadTally counts bad records by batch time. It is immutable.
type deadTally []deadPeriod

// deadPeriod holds the counts of a period of batch time that begins at Since, in nanoseconds since 1970.
type deadPeriod struct {
	Since        int64
	Bad, Records int64
}

// tallyPieces is the number of periods in DeadLimit.Within. A period counts if it begins within that time.
const tallyPieces = 60

// Add returns the tally after a batch, and its sums over the time that the limit looks at.
func (t deadTally) Add(l plan.DeadLimit, at time.Time, bad, records int64) (after deadTally, sum deadPeriod) {
	width := max(int64(l.Within)/tallyPieces, 1)
	since := at.UnixNano()
	since -= since % width
	for _, c := range t {
		if c.Since > since-int64(l.Within) {
			after = append(after, c)
		}
	}
	if bad > 0 || records > 0 {
		i, ok := slices.BinarySearchFunc(after, since, func(c deadPeriod, since int64) int { return cmp.Compare(c.Since, since) })
		if !ok {
			after = slices.Insert(after, i, deadPeriod{Since: since})
		}
		after[i].Bad += bad
		after[i].Records += records
	}
	for _, c := range after {
		sum.Bad += c.Bad
		sum.Records += c.Records
	}
	return after, sum
}

// Key returns the key of the period's row.
func (c deadPeriod) Key() []byte { return value.AppendKey(nil, value.TimeOf(c.Since)) }

// parseDeadPeriod decodes the row of a period.
func parseDeadPeriod(key, row []byte) (c deadPeriod, err error) {
	var cols [3]value.Value
	if cols[0], key, err = value.DecodeKey(key); err != nil {
		return deadPeriod{}, err
	}
	for i := range cols[1:] {
		if cols[i+1], row, err = value.DecodeBinary(row); err != nil {
			return deadPeriod{}, err
		}
	}
	if cols[0].Kind() != value.Time || cols[1].Kind() != value.Int || cols[2].Kind() != value.Int || len(key)+len(row) > 0 {
		return deadPeriod{}, errors.New("a row does not consist of a time and two counts")
	}
	return deadPeriod{cols[0].Nanos(), cols[1].Int(), cols[2].Int()}, nil
}

// checkDeadLimit returns an error if sum exceeds the limit. last is the latest dead letter.
func checkDeadLimit(l plan.DeadLimit, sum deadPeriod, last *deadletter.Letter) error {
	share := float64(sum.Bad) / float64(max(sum.Records, 1))
	limit := ""
	switch {
	case l.Count > 0 && sum.Bad > l.Count:
		limit = strconv.FormatInt(l.Count, 10)
	case l.Share > 0 && sum.Bad > plan.DeadShareFrom && share > l.Share:
		limit = plan.Percent(l.Share)
	default:
		return nil
	}
	how := ""
	if sum.Bad > sum.Records { // as with timers, so no share is high enough
		how = fmt.Sprintf(" to a count of at least %d, without a share,", sum.Bad)
	}
	return phrase.NewError(batch.Permanent, batch.CodeDeadLetters, last.Step,
		fmt.Errorf("%d of %d records within %s of batch time would be dead letters, the limit is %s; the cause of the last: %s", sum.Bad, sum.Records, l.Within, limit, last.Cause),
		phrase.Of("fix the %s or the producer, or raise %s%s to accept the loss; "+
			"nothing of this batch was applied or sent",
			phrase.Step, phrase.Global("dead_letters.limit").InGo("engine.DeadLimit"), how)).
		At(last.Partition, last.Offset)
}
