#!/usr/bin/env bash
# A real schema registry (Apicurio) on 127.0.0.1. See README.md.
set -euo pipefail
PROG=apicurio.sh
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=lib.sh
. "$HERE/lib.sh"
# shellcheck source=one.sh
. "$HERE/one.sh"

VERSION=2.3.1.Final

usage() {
  cat <<'U'
usage: apicurio.sh start|stop|status|address|kill|pause|resume|prepare|clean [options]
  start       start the server, wait until it answers
  stop        SIGTERM, wait until it is gone; the schemas are lost, because it keeps them in memory
  status      one line; exit 0 if it is up, 3 if not
  address     print the URL of its Confluent-compatible API
  kill        SIGKILL (a crash)
  pause       SIGSTOP (a hang: connections stay open, nothing answers); resume continues it
  prepare     fetch the server, unless it is cached
  clean       stop, then remove the directory
options:
  --port N      HTTP port (18081), or "auto" for a free one
  --dir D       log and pid file (${TMPDIR:-/tmp}/tridentd-apicurio-PORT)
  --set K=V     a system property of the server (at start; may be repeated)
environment: APICURIO_WAIT seconds to wait for readiness (180)
U
}

options 18081 apicurio "$@"
API=/apis/ccompat/v6
conf_of() { echo "-Dtridentd.dir=$DIR"; }
up() { running "$PIDF" "$(conf_of)"; }

# find_server sets $SERVER to the jar that starts the server.
find_server() {
  need_java
  jars "apicurio-$VERSION" "$HERE/apicurio-jars/pom.xml"
  SERVER=$JARS/app/apicurio-registry-app-$VERSION-runner.jar
  exec 8>"${JARS%/*}/lock"
  flock 8
  if [[ ! -d $JARS/app ]]; then
    mkdir -p "$JARS/app.new"
    tar -xzf "$JARS"/*.tar.gz -C "$JARS/app.new"
    mv "$JARS/app.new" "$JARS/app"
  fi
  exec 8>&-
}

ready() { answers "$PORT" "$API/subjects"; }

start() {
  local i properties=()
  own_port
  if up && ready; then say "already running: $(address)"; return 0; fi
  find_server
  if ! up; then
    free_port_or_die "$PORT" Apicurio
    echo "$PORT" >"$DIR/port"
    for i in "${SETS[@]}"; do properties+=("-D$i"); done
    jvm_options
    cd "$DIR"
    spawn "$PIDF" "$DIR/stdout.log" java -Xmx384m "${JVM[@]}" "$(conf_of)" \
      -Dquarkus.http.host=127.0.0.1 "-Dquarkus.http.port=$PORT" "${properties[@]}" -jar "$SERVER"
  fi
  await_ready "${APICURIO_WAIT:-180}"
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

address() { echo "http://127.0.0.1:$PORT$API"; }

obey
