#!/usr/bin/env bash
# Debezium's PostgreSQL connector in a standalone Kafka Connect worker, from Maven jars. See README.md.
set -euo pipefail
PROG=debezium.sh
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=lib.sh
. "$HERE/lib.sh"

usage() {
  cat <<'U'
usage: debezium.sh run --dir D --kafka HOST:PORT [--set K=V]... CONNECTOR.properties
       debezium.sh prepare
  run         run the connector in the foreground until a signal stops it
  prepare     fetch the jars
options:
  --dir D       where the connector's offsets are stored
  --kafka A     the brokers to write to
  --set K=V     overrides a line of CONNECTOR.properties (may be repeated)
U
}

CMD=${1:-} DIR= KAFKA= CONNECTOR=
SETS=()
[[ $CMD == run || $CMD == prepare ]] || { usage >&2; exit 2; }
shift
while (($#)); do
  case $1 in
    --dir|--kafka|--set)
      [[ $# -ge 2 ]] || die "$1 needs a value"
      case $1 in --dir) DIR=$2;; --kafka) KAFKA=$2;; --set) SETS+=("$2");; esac
      shift 2;;
    -*) usage >&2; exit 2;;
    *) CONNECTOR=$1; shift;;
  esac
done
[[ $CMD == prepare || ( -n $DIR && -n $KAFKA && -n $CONNECTOR ) ]] || { usage >&2; exit 2; }

need_java
jars debezium-3.7.1 "$HERE/debezium-jars/pom.xml"
[[ $CMD == run ]] || exit 0

mkdir -p "$DIR"
cat >"$DIR/worker.properties" <<P
bootstrap.servers=$KAFKA
listeners=http://127.0.0.1:0
plugin.discovery=service_load
offset.storage.file.filename=$DIR/offsets
offset.flush.interval.ms=5000
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
P
(umask 077; { cat "$CONNECTOR"; printf '\n%s' "${SETS[@]}"; } >"$DIR/connector.properties")
jvm_options
exec java -Xmx512m "${JVM[@]}" -cp "$JARS/*" -Dorg.slf4j.simpleLogger.defaultLogLevel=warn \
  -Dorg.slf4j.simpleLogger.log.io.debezium=info \
  org.apache.kafka.connect.cli.ConnectStandalone "$DIR/worker.properties" "$DIR/connector.properties"
