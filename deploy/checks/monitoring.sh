# shellcheck shell=bash
# The parts of deploy/check that run Prometheus.

check_alerts() {
  promtool check rules deploy/prometheus/alerts.yaml
  promtool test rules deploy/prometheus/alerts_test.yaml
}

# has_data QUERY...: one of the queries returns a number.
has_data() {
  local query
  for query in "$@"; do
    get "http://127.0.0.1:$PORT/api/v1/query" --data-urlencode "query=$query" |
      jq -e 'any(.data.result[]; .value[1] != "NaN")' && return 0
  done
  return 1
}

# One pipeline uses every feature that has metrics. The other stops at a bad record.
start_pipelines() {
  cat deploy/checks/visits.yaml - >"$TMP/visits.yaml" <<U
sinks:
  output: {from: visits, fields: [page], file: {dir: output}}
savepoints: {to: savepoints, every: 5s}
zookeeper: {servers: ["$TRIDENTD_TEST_ZOOKEEPER"], id: check_${RANDOM}_$$}
U
  echo 'not JSON' >"$TMP/broken.json"
  sed 's/^pipeline: .*/pipeline: broken/; s/generate: .*/file: {paths: [broken.json]}/' \
    deploy/checks/visits.yaml >"$TMP/broken.yaml"
  start visits "$ARCHIVE/tridentd" run "$TMP/visits.yaml" --listen off --metrics-listen "127.0.0.1:$((PORT + 1))"
  start broken "$ARCHIVE/tridentd" run "$TMP/broken.yaml" --listen off --metrics-listen "127.0.0.1:$((PORT + 2))" \
    --on-stop hold
}

check_dashboard() {
  local query queries
  need_release
  if [[ -z ${TRIDENTD_TEST_ZOOKEEPER:-} ]]; then
    server zookeeper
    TRIDENTD_TEST_ZOOKEEPER=127.0.0.1:$PORT
  fi
  reserve_ports
  start_pipelines
  cat >"$TMP/prometheus.yaml" <<U
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: ["$ARCHIVE/deploy/prometheus/alerts.yaml"]
scrape_configs:
  - job_name: tridentd
    static_configs: [{targets: ["127.0.0.1:$((PORT + 1))", "127.0.0.1:$((PORT + 2))"]}]
U
  start prometheus prometheus --config.file "$TMP/prometheus.yaml" --storage.tsdb.path "$TMP/tsdb" \
    --web.listen-address "127.0.0.1:$PORT"

  # shellcheck disable=SC2016 # Grafana's variables
  mapfile -t queries < <(jq -r '.panels[].targets[]?.expr' "$ARCHIVE/deploy/grafana/tridentd.json" |
    sed -E 's/\$(namespace|job)/.*/g; s/\$__(rate_interval|range)/1m/g')
  ((${#queries[@]}))
  for query in "${queries[@]}"; do
    eventually has_data "${query//\$pipeline/visits}" "${query//\$pipeline/broken}"
  done
  echo "${#queries[@]} queries return data"

  eventually has_data 'ALERTS{alertname="TridentdFailing", pipeline="broken"}'
  eventually has_data 'absent(ALERTS{pipeline="visits"})'
  get "http://127.0.0.1:$PORT/api/v1/rules" | jq -e '[.data.groups[].rules[].health] | unique == ["ok"]'
}
