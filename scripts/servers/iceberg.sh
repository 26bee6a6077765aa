#!/usr/bin/env bash
# Iceberg's own REST catalog on 127.0.0.1. See README.md.
set -euo pipefail
PROG=iceberg.sh
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=lib.sh
. "$HERE/lib.sh"
# shellcheck source=one.sh
. "$HERE/one.sh"

VERSION=1.12.0

usage() {
  cat <<'U'
usage: iceberg.sh start|stop|status|address|kill|pause|resume|prepare|clean [options]
  start       start the catalog, wait until it answers
  stop        SIGTERM, wait until it is gone; the tables stay
  status      one line; exit 0 if it is up, 3 if not
  address     print the catalog's URL
  kill        SIGKILL (a crash)
  pause       SIGSTOP (a hang: connections stay open, nothing answers); resume continues it
  prepare     fetch the server, unless it is cached
  clean       stop, then remove the directory
options:
  --port N      HTTP port (18181), or "auto" for a free one
  --dir D       the tables, log and pid file (${TMPDIR:-/tmp}/tridentd-iceberg-PORT)
environment: ICEBERG_WAIT seconds to wait for readiness (180)
U
}

options 18181 iceberg "$@"
conf_of() { echo "-Dtridentd.dir=$DIR"; }
up() { running "$PIDF" "$(conf_of)"; }

find_server() {
  need_java
  jars "iceberg-catalog-$VERSION" "$HERE/iceberg-jars/pom.xml"
}

ready() { answers "$PORT" /v1/config; }

start() {
  own_port
  if up && ready; then say "already running: $(address)"; return 0; fi
  find_server
  if ! up; then
    free_port_or_die "$PORT" Iceberg
    echo "$PORT" >"$DIR/port"
    jvm_options
    spawn "$PIDF" "$DIR/stdout.log" java -Xmx512m "${JVM[@]}" "$(conf_of)" -cp "$JARS/*" \
      "$HERE/iceberg-jars/Server.java" "$DIR" "$PORT"
  fi
  await_ready "${ICEBERG_WAIT:-180}"
  say "ready: $(address) (dir $DIR)"
}

stop() {
  if ! up; then say "not running"; return 0; fi
  end_all 10 "$PIDF"
  say "stopped"
}

status() {
  if up && ready; then say "pid $(<"$PIDF") $(address)"; else say "down"; return 3; fi
}

address() { echo "http://127.0.0.1:$PORT"; }

obey
