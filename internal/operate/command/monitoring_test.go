package command

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/backend"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func deployFile(t *testing.T, name string) []byte {
	t.Helper()
	root, err := testenv.Root()
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(filepath.Join(root, "deploy", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

type alertRule struct {
	Alert, Expr string
	Annotations struct{ Runbook string }
}

func alertRules(t *testing.T) []alertRule {
	t.Helper()
	var file struct{ Groups []struct{ Rules []alertRule } }
	if err := yaml.Unmarshal(deployFile(t, "prometheus/alerts.yaml"), &file); err != nil {
		t.Fatal(err)
	}
	var rules []alertRule
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	if len(rules) == 0 {
		t.Fatal("no alerts")
	}
	return rules
}

// notMetrics matches the parts of a PromQL query that hold names other than those of metrics: label matchers, ranges,
// label lists, functions and operators.
var notMetrics = regexp.MustCompile(
	`\{[^}]*\}|\[[^]]*\]|(\w+ )?\b(by|without|on|ignoring) \([^)]*\)|\w+\(|\b(and|or|unless)\b`)

func metricsIn(query string) []string {
	return regexp.MustCompile(`[a-zA-Z_]\w*`).FindAllString(notMetrics.ReplaceAllString(query, " "), -1)
}

func TestMonitoringUsesExistingMetrics(t *testing.T) {
	exists := map[string]bool{}
	fqName := regexp.MustCompile(`fqName: "([^"]+)"`)
	descs := make(chan *prometheus.Desc)
	go func() {
		defer close(descs)
		engine.NewMetrics("p", nil).Describe(descs)
		new(backend.Backend).Describe(descs)
		newLagGauge("p").Describe(descs)
		collectors.NewGoCollector().Describe(descs)
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}).Describe(descs)
	}()
	for d := range descs {
		exists[fqName.FindStringSubmatch(d.String())[1]] = true
	}
	for _, series := range []string{"_bucket", "_sum", "_count"} {
		exists["tridentd_batch_seconds"+series] = exists["tridentd_batch_seconds"]
	}

	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal(deployFile(t, "grafana/tridentd.json"), &dashboard); err != nil {
		t.Fatal(err)
	}
	var queries []string
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			queries = append(queries, target.Expr)
		}
	}
	if len(queries) == 0 {
		t.Fatal("the dashboard has no queries")
	}
	for _, r := range alertRules(t) {
		queries = append(queries, r.Expr)
	}
	for _, query := range queries {
		names := metricsIn(query)
		if len(names) == 0 {
			t.Errorf("no metric in %q", query)
		}
		for _, name := range names {
			if !exists[name] {
				t.Errorf("there is no metric %s: %s", name, query)
			}
		}
	}
}

func TestMonitoringAlertsHaveRunbookEntriesAndTests(t *testing.T) {
	var alerts, entries []string
	tests := string(deployFile(t, "prometheus/alerts_test.yaml"))
	for _, r := range alertRules(t) {
		alerts = append(alerts, r.Alert)
		if want := "runbook.md#" + strings.ToLower(r.Alert); r.Annotations.Runbook != want {
			t.Errorf("%s links to %q, want %q", r.Alert, r.Annotations.Runbook, want)
		}
		if !strings.Contains(tests, `alertname="`+r.Alert+`"`) {
			t.Errorf("%s never fires in alerts_test.yaml", r.Alert)
		}
	}
	entry := regexp.MustCompile(`(?m)^## (\w+)\n\n[^#\n]`)
	for _, m := range entry.FindAllSubmatch(deployFile(t, "prometheus/runbook.md"), -1) {
		entries = append(entries, string(m[1]))
	}
	if !slices.Equal(alerts, entries) {
		t.Errorf("alerts\n%q\nrunbook entries\n%q", alerts, entries)
	}
}
