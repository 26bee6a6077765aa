#!/usr/bin/env bash
# Kafka's MirrorMaker 2, from Maven jars. See README.md.
set -euo pipefail
PROG=mirrormaker.sh
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=lib.sh
. "$HERE/lib.sh"

usage() {
  cat <<'U'
usage: mirrormaker.sh run MM2.properties
       mirrormaker.sh prepare
  run         run MirrorMaker 2 in the foreground until a signal stops it
  prepare     fetch the jars
U
}

[[ ( ${1:-} == run && $# == 2 ) || ${1:-} == prepare ]] || { usage >&2; exit 2; }

need_java
jars mirrormaker-4.1.0 "$HERE/mirrormaker-jars/pom.xml"
[[ $1 == run ]] || exit 0

jvm_options
exec java -Xmx512m "${JVM[@]}" -cp "$JARS/*" -Dorg.slf4j.simpleLogger.defaultLogLevel=warn \
  org.apache.kafka.connect.mirror.MirrorMaker "$2"
