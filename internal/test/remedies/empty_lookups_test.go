package remedies

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
)

const (
	lookupInSQL = `
CREATE TABLE sales (k text) WITH (connector = 'file', paths = 'in.jsonl', format = 'json');
CREATE TABLE fees (k text PRIMARY KEY, fee int) WITH (connector = 'file', paths = 'fees-*.jsonl', format = 'json');
CREATE MATERIALIZED VIEW totals AS
  SELECT s.k, sum(coalesce(f.fee, 0)) AS n FROM sales s LEFT JOIN fees FOR SYSTEM_TIME AS OF proctime() f USING (k) GROUP BY s.k;`

	lookupInYAML = `pipeline: p
streams:
  totals:
    from: sales
    steps: [{lookup: {state: fee, key: k, as: f}}, {group_by: [k]}, {aggregate: {n: "sum(f.fee ?? 0)"}}]
sources:
  sales: {file: {paths: [in.jsonl]}, decode: json, types: {k: string}}
`
	feeFiles = "file: {paths: [fees-*.jsonl]}, decode: json, types: {k: string, fee: int}"
)

func TestRemedyForFileMissingInATableThatIsLookedUp(t *testing.T) {
	t.Parallel()
	for file, text := range map[string]string{
		"p.sql":       lookupInSQL,
		"latest.yaml": lookupInYAML + "  fees: {" + feeFiles + "}\nstates: {fee: {latest: {from: fees, key: k}}}",
		"static.yaml": lookupInYAML + "states: {fee: {static: {key: k, " + feeFiles + "}}}",
	} {
		p := newProject(t, file, text)
		p.write("in.jsonl", salesAt("09:00:00"))
		p.run().fails(batch.CodeFileMissing).says("start once the file is there")
		p.write("fees-1.jsonl", feesFrom(8))
		p.continuesWith("a,8")
	}
}

func TestATableThatIsLookedUpBeginsEmptyOnRequest(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", lookupInSQL)
	p.write("in.jsonl", salesAt("09:00:00"))
	p.run().fails(batch.CodeFileMissing).says("load = 'alongside'")
	p.edit("'fees-*.jsonl'", "'fees-*.jsonl', load = 'alongside'")
	p.continuesWith("a,0")

	p = newProject(t, "p.yaml", lookupInYAML+"states: {fee: {static: {key: k, "+feeFiles+"}}}")
	p.write("in.jsonl", salesAt("09:00:00"))
	p.write("fees-1.jsonl", "\n")
	p.continuesWith("a,0")
}
