#!/usr/bin/env bash
# Regenerates internal/client/storm/testdata/two-streams by running Fixture.java in a real Storm.
# Starts its own ZooKeeper, and its own Kafka unless TRIDENTD_TEST_KAFKA names one.
set -euo pipefail
ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
servers=$ROOT/scripts/servers
work=$(mktemp -d)
cleanup() {
  "$servers/zookeeper.sh" clean --dir "$work/zookeeper"
  if [[ -d $work/kafka ]]; then "$servers/kafka.sh" clean --dir "$work/kafka"; fi
  rm -rf "$work"
}
trap cleanup EXIT

classes=$("$ROOT/bench/peers/build.sh" storm "$work")
"$servers/zookeeper.sh" start --port auto --dir "$work/zookeeper"
ZK=$("$servers/zookeeper.sh" address --dir "$work/zookeeper")
BOOTSTRAP=${TRIDENTD_TEST_KAFKA:-}
if [[ -z $BOOTSTRAP ]]; then
  "$servers/kafka.sh" start --port auto --dir "$work/kafka"
  BOOTSTRAP=$("$servers/kafka.sh" address --dir "$work/kafka")
fi
export ZK BOOTSTRAP OUT=$ROOT/internal/client/storm/testdata/two-streams POLL_RECORDS=10 PENDING=1
mkdir -p "$OUT"
opens=()
for p in java.lang java.util java.util.concurrent java.nio sun.nio.ch; do opens+=("--add-opens=java.base/$p=ALL-UNNAMED"); done
cd "$work"
timeout 600 java -Xmx1g -XX:TieredStopAtLevel=1 -XX:+UseSerialGC "${opens[@]}" -Djava.io.tmpdir="$work" \
  -Dlog4j2.configurationFile="$ROOT/bench/peers/storm/log4j2.properties" -cp "$classes" Fixture
