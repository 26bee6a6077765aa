#!/usr/bin/env bash
# Records the events of Debezium's PostgreSQL connector. The first argument is a Java file here, which describes the others.
set -euo pipefail
PROG=debezium.sh
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
SERVERS=$HERE/../../../../../scripts/servers
# shellcheck source=../../../../../scripts/servers/lib.sh
. "$SERVERS/lib.sh"

need_java
jars debezium-3.7.1 "$SERVERS/debezium-jars/pom.xml"
DEBEZIUM=$JARS
jars avro-converter-2.6.13 "$HERE/pom.xml"
exec java -Xmx512m "${QUICK_JVM[@]}" -cp "$DEBEZIUM/*:$JARS/*" -Duser.timezone=UTC \
  -Dorg.slf4j.simpleLogger.defaultLogLevel=warn "$HERE/$1" "${@:2}"
