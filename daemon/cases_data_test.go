package daemon_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// TestFloatKeysGroupZerosAndNaNs: zeros are one group, so are NaNs, null is one of its own, and each is found again.
func TestFloatKeysGroupZerosAndNaNs(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: floats
sources:
  readings:
    file: {paths: [readings.csv]}
    decode:
      csv: {null_values: [""]}
    types: {v: float, id: int}
streams:
  by_v:
    from: readings
    steps:
      - group_by: [v]
      - aggregate: {n: count(), ids: sum(id)}
`)
	j.Put("readings.csv", e2e.Lines("id,v", "1,0.0", "2,-0.0", "4,NaN", "8,NaN", "16,"))
	j.Run(0)
	j.Holds("by_v", ",1,16", "0,2,3", "NaN,2,12")
	for key, want := range map[string]string{"0": "0,2,3", "-0.0": "0,2,3", "NaN": "NaN,2,12"} {
		if got := j.Rows("by_v", "--", key); !slices.Equal(got, []string{want}) {
			t.Errorf("key %s: %q, want %q", key, got, want)
		}
	}
	want := []map[string]any{
		{"v": nil, "n": json.Number("1"), "ids": json.Number("16")},
		{"v": json.Number("0"), "n": json.Number("2"), "ids": json.Number("3")},
		{"v": "NaN", "n": json.Number("2"), "ids": json.Number("12")},
	}
	if got := j.Table("by_v"); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("as JSON: %v, want %v", got, want)
	}
}

// TestIntegerSumsBeyondInt64AreExact: a sum beyond int64 is exact, however its numbers are split into batches.
func TestIntegerSumsBeyondInt64AreExact(t *testing.T) {
	t.Parallel()
	for _, batching := range []string{"{}", "{max_records: 1}"} {
		t.Run("batch "+batching, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
			b.Produce("t",
				`{"k":"sum","v":9223372036854775807}`, `{"k":"sum","v":1}`,
				`{"k":"avg","v":4611686018427387904}`, `{"k":"avg","v":4611686018427387904}`, `{"k":"avg","v":4611686018427387904}`,
				`{"k":"low","v":-9223372036854775808}`, `{"k":"low","v":-1}`)
			j := e2e.NewJob(t, b, `pipeline: sums
batch: `+batching+`
sources:
  numbers:
    kafka: {brokers: BROKERS, topics: [t]}
    decode: json
    types: {k: string, v: int}
streams:
  sums:
    from: numbers
    steps:
      - group_by: [k]
      - aggregate: {total: sum(v), mean: avg(v), most: max(v)}
`)
			j.Run(0)
			j.Holds("sums",
				"avg,13835058055282163712,4611686018427387904,4611686018427387904",
				"low,-9223372036854775809,-4611686018427387904,-1",
				"sum,9223372036854775808,4611686018427387904,9223372036854775807")
		})
	}
}

// produceNulls writes the values "a b", null and "b" to topic t, the second with a null key too.
func produceNulls(b *e2e.Brokers, quote string) {
	b.T.Helper()
	b.Send(
		&kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte(quote + "a b" + quote)},
		&kgo.Record{Topic: "t"},
		&kgo.Record{Topic: "t", Value: []byte(quote + "b" + quote)})
}

// TestTombstonesAreNotEmptyValues: a record without a value is neither an empty text nor the word null, and no reason to panic.
func TestTombstonesAreNotEmptyValues(t *testing.T) {
	t.Parallel()
	const text = `pipeline: words
on_bad_record: POLICY
sources:
  lines:
    kafka: {brokers: BROKERS, topics: [t]}
    decode: DECODE
    types: {value: string}
streams:
  counts:
    from: lines
    steps:
      - FIRST
      - flat_map:
          word: split(value, " ")
      - group_by: [word]
      - aggregate: {n: count()}
  by_value:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`
	for decode, quote := range map[string]string{"string": "", "json": `"`} {
		prepared := func(t *testing.T, first, policy string) *e2e.Job {
			b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
			produceNulls(b, quote)
			s := strings.NewReplacer("DECODE", decode, "FIRST", first, "POLICY", policy).Replace(text)
			if decode == "string" {
				s = strings.Replace(s, "    types: {value: string}\n", "", 1)
			}
			return e2e.NewJob(t, b, s)
		}
		t.Run(decode+" filtered", func(t *testing.T) {
			t.Parallel()
			j := prepared(t, "filter: value != nil", "stop")
			j.Run(0)
			j.Holds("counts", "a,1", "b,2")
			j.CheckRanges(0, 3)
			if got := j.Table("by_value"); len(got) != 3 || got[0]["value"] != nil || fmt.Sprint(got[0]["n"]) != "1" {
				t.Errorf("by_value: %v, want a group of null first", got)
			}
		})
		t.Run(decode+" unfiltered", func(t *testing.T) {
			t.Parallel()
			j := prepared(t, "filter: true", "stop")
			j.Refused(4, "lines/t-0 offset 1", "flat_map", "nil")
			if n := len(j.Ledger()); n != 0 {
				t.Errorf("%d batches committed", n)
			}
		})
		t.Run(decode+" turned away", func(t *testing.T) {
			t.Parallel()
			j := prepared(t, "filter: true", "skip")
			j.Run(0)
			j.Holds("counts", "a,1", "b,2")
			j.CheckRanges(0, 3)
			rejected := j.Table("_rejected")
			if len(rejected) != 1 || rejected[0]["topic"] != "t" || fmt.Sprint(rejected[0]["offset"]) != "1" {
				t.Errorf("_rejected: %v, want offset 1 of topic t", rejected)
			}
		})
	}
	t.Run("Go", func(t *testing.T) {
		t.Parallel()
		b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
		produceNulls(b, "")
		p := engine.New("words")
		s := engine.From(p, "lines", kafka.New(b.Addrs...).Topics("t"), codec.NullString())
		words := engine.FlatMap(s, func(v codec.Null[string]) []string {
			if !v.Valid {
				return nil
			}
			return strings.Fields(v.V)
		})
		engine.Aggregate(engine.GroupBy(words, func(w string) string { return w }, "word"), "counts", agg.Count[string]("n"))
		engine.Aggregate(engine.GroupBy(s, func(v codec.Null[string]) codec.Null[string] { return v }, "value"), "by_value", agg.Count[codec.Null[string]]("n"))
		j := e2e.GoJob(t, p)
		j.Run(0)
		j.Holds("counts", "a,1", "b,2")
		j.CheckRanges(0, 3)
		if got := j.Table("by_value"); len(got) != 3 || got[0]["value"] != nil || fmt.Sprint(got[0]["n"]) != "1" {
			t.Errorf("by_value: %v, want a group of null first", got)
		}
	})
}

// TestLargeIntegersKeepEveryDigit: identities above 2^53 keep their last digit.
func TestLargeIntegersKeepEveryDigit(t *testing.T) {
	t.Parallel()
	for _, types := range []string{"", "\n    types: {id: int}"} {
		t.Run("types"+types, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
			b.Produce("t", `{"id":9007199254740993}`, `{"id":9007199254740992}`)
			j := e2e.NewJob(t, b, `pipeline: ids
sources:
  ids:
    kafka: {brokers: BROKERS, topics: [t]}
    decode: json`+types+`
streams:
  by_id:
    from: ids
    steps:
      - group_by: [id]
      - aggregate: {n: count()}
  largest:
    from: ids
    steps:
      - set:
          all: '"all"'
      - group_by: [all]
      - aggregate: {id: max(id)}
`)
			j.Run(0)
			j.Holds("by_id", "9007199254740992,1", "9007199254740993,1")
			j.Holds("largest", "all,9007199254740993")
		})
	}
}

// zipped is a gzip file of one member.
func zipped(t *testing.T, text string) []byte {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write([]byte(text))
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestConcatenatedGzipIsReadWhole: every member of a joined file is read, and a file that was cut is no shorter file.
func TestConcatenatedGzipIsReadWhole(t *testing.T) {
	t.Parallel()
	whole := append(zipped(t, e2e.Lines("a", "b", "c")), zipped(t, e2e.Lines("d", "e", "f"))...)
	const text = `pipeline: joined
batch: {max_records: 1}
sources:
  lines:
    file: {paths: [lines.gz]}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
`
	t.Run("whole", func(t *testing.T) {
		t.Parallel()
		j := e2e.NewJob(t, nil, text)
		j.Put("lines.gz", string(whole))
		j.Run(0)
		j.Holds("counts", "a,1", "b,1", "c,1", "d,1", "e,1", "f,1")
	})
	t.Run("cut", func(t *testing.T) {
		t.Parallel()
		j := e2e.NewJob(t, nil, text)
		j.Put("lines.gz", string(whole[:len(whole)-20]))
		errs := j.Refused(4, "lines.gz", "the file is cut off")
		had := j.Rows("counts")
		if want := []string{"a,1", "b,1", "c,1", "d,1", "e,1", "f,1"}; len(had) < 3 || !slices.Equal(had, want[:len(had)]) {
			t.Errorf("the batches before the cut left %q", had)
		}
		j.CheckRanges(0, int64(len(had)))
		j.Tells(errs, fmt.Sprintf("corrupt after record %d", len(had)-1)) // from 0
		j.Put("lines.gz", string(whole))
		j.Run(0)
		j.Holds("counts", "a,1", "b,1", "c,1", "d,1", "e,1", "f,1")
		j.CheckRanges(0, 6)
	})
}

// TestMistakesAreReportedBeforeTheStart: what is wrong in a pipeline's file is told with its place by validate and run alike, before
// anything starts.
func TestMistakesAreReportedBeforeTheStart(t *testing.T) {
	t.Parallel()
	valid := strings.Replace(e2e.CountingTopic(""), "[value]", "[value, tag]", 1)
	valid = strings.Replace(valid, "      - group_by", "      - set:\n          tag: '\"x\"'\n      - group_by", 1)
	for _, tc := range []struct {
		name, old, text string
		place           string
		tells           []string
	}{
		{"typo", "sources:\n", "batch: {max_record: 10}\nsources:\n", "2:9", []string{`unknown field "max_record"`, "did you mean max_records?"}},
		{"missing bracket", `'"x"'`, "upper(value", "11:27", []string{"a closing ) is missing"}},
		{"missing quote", `'"x"'`, `lower("x`, "11:24", []string{"a string has no closing quote"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
			j := e2e.NewJob(t, b, strings.Replace(valid, tc.old, tc.text, 1))
			code, out, errs := j.Command("validate")
			if code != 2 || out != "" {
				t.Errorf("validate: exit %d\n%s", code, out)
			}
			j.Tells(errs, append(tc.tells, j.File+":"+tc.place+":", "1 error, nothing was started")...)
			if again := j.Run(2); again != errs {
				t.Errorf("validate says\n%s\nrun says\n%s", errs, again)
			}
			if _, err := os.Stat(j.Data); !os.IsNotExist(err) {
				t.Errorf("a data directory was made: %v", err)
			}
		})
	}
}

// TestVariablesAreSubstitutedAsValues: comments need no variables, and a variable's value is a value, whatever it looks like.
func TestVariablesAreSubstitutedAsValues(t *testing.T) {
	const odd = `a: b #c "d"`
	t.Setenv("TRIDENTD_TEST_ODD", odd)
	text := `pipeline: odd
# x: ${NOPE}
sources:
  lines:
    kafka: {brokers: BROKERS, topics: [t]}   # ${NOPE} too
    decode: json
    types: {"${TRIDENTD_TEST_ODD}": string}
streams:
  counts:
    from: lines
    steps:
      - group_by: ["${TRIDENTD_TEST_ODD}"]
      - aggregate: {n: count()}
`
	b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
	b.Produce("t", `{"a: b #c \"d\"":"x"}`)
	j := e2e.NewJob(t, b, text)
	if code, _, errs := j.Command("validate"); code != 0 {
		t.Fatalf("validate: exit %d\n%s", code, errs)
	}
	j.Run(0)
	if got := j.Table("counts"); len(got) != 1 || got[0][odd] != "x" {
		t.Errorf("counts: %v, want a column named %s", got, odd)
	}
	j.Rewrite(b, strings.Replace(text, "# x: ${NOPE}", "batch: {max_records: \"${NOPE}\"}", 1))
	_, _, first := j.Command("validate")
	j.Tells(first, j.File+":2:", "NOPE")
	if again := j.Run(2); again != first {
		t.Errorf("validate says\n%s\nrun says\n%s", first, again)
	}
}

// TestSmallPartitionsAreNotStarved: a big partition neither fills a batch nor starves the small ones.
func TestSmallPartitionsAreNotStarved(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t, kfake.SeedTopics(3, "t"))
	for p, n := range []int{100_000, 10, 1} {
		recs := make([]*kgo.Record, n)
		for i := range recs {
			recs[i] = &kgo.Record{Topic: "t", Partition: int32(p), Value: []byte("a")}
		}
		for part := range slices.Chunk(recs, 10_000) {
			b.Send(part...)
		}
	}
	j := e2e.NewJob(t, b, strings.Replace(e2e.CountingTopic(""), "\n", "\nbatch: {max_records: 1000}\n", 1))
	j.Run(0)
	j.Holds("counts", "a,100011")
	entries := j.Ledger()
	for _, e := range entries {
		for _, r := range e.Ranges {
			if n := r.End - r.Start; n > 1000 || r.Records > 1000 {
				t.Errorf("txid %d takes %d offsets of partition %d", e.Txid, n, r.Partition)
			}
		}
	}
	// The first batches can be planned while a fetch response is still being read.
	if early := strings.Join(j.Ranges()[:50], " "); !strings.Contains(early, "t/1[0,10)") || !strings.Contains(early, "t/2[0,1)") {
		t.Errorf("the small partitions are not in the first half of the batches: %s", early)
	}
}
