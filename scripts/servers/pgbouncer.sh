#!/usr/bin/env bash
# A real PgBouncer in transaction mode on 127.0.0.1. See README.md.
set -euo pipefail
PROG=pgbouncer.sh
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=lib.sh
. "$HERE/lib.sh"
# shellcheck source=one.sh
. "$HERE/one.sh"

usage() {
  cat <<'U'
usage: pgbouncer.sh start|stop|status|address|kill|pause|resume|prepare|clean [options]
  The commands are those of postgres.sh. Clients need no password, and address prints HOST:PORT.
options:
  --port N      port (16432), or "auto" for a free one
  --dir D       settings, log, pid file (${TMPDIR:-/tmp}/tridentd-pgbouncer-PORT)
  --set server='host=H port=P user=U password=W'
                the server of all databases (required at the first start)
  --set K=V     a setting of PgBouncer (may be repeated)
environment: PGBOUNCER the program (PATH, /usr/sbin, else fetched with apt-get)
U
}

options 16432 pgbouncer "$@"
conf_of() { echo "$DIR/pgbouncer.ini"; }
up() { running "$PIDF" "$DIR/pgbouncer.ini"; }
ready() { port_open "$PORT"; }

# find_server leaves the program in $SERVER.
find_server() {
  SERVER=${PGBOUNCER:-$(PATH=$PATH:/usr/sbin command -v pgbouncer || true)}
  if [[ -n $SERVER ]]; then return 0; fi
  command -v apt-get >/dev/null 2>&1 || die "pgbouncer not found in PATH; install PgBouncer"
  debs pgbouncer pgbouncer
  SERVER=$DEBS/usr/sbin/pgbouncer
}

configure() {
  local k server='' settings=()
  for k in "${SETS[@]}"; do
    if [[ $k == server=* ]]; then server=${k#*=}; else settings+=("$k"); fi
  done
  [[ -n $server ]] || die "start needs --set server=..."
  if ((EUID == 0)); then settings+=(user=nobody); fi # it refuses to run as root
  printf '%s\n' '[databases]' "* = $server" '[pgbouncer]' listen_addr=127.0.0.1 "listen_port=$PORT" unix_socket_dir= \
    auth_type=any pool_mode=transaction "${settings[@]}" >"$DIR/pgbouncer.ini"
}

start() {
  own_port
  if up && ready; then say "already running: $(address)"; return 0; fi
  find_server
  up || free_port_or_die "$PORT" PgBouncer
  echo "$PORT" >"$DIR/port"
  if [[ ! -s $DIR/pgbouncer.ini || ${#SETS[@]} -gt 0 ]]; then configure; fi
  up || spawn "$PIDF" "$DIR/stdout.log" "$SERVER" "$DIR/pgbouncer.ini"
  await_ready 30
  say "ready: $(address) (dir $DIR)"
}

stop() {
  if ! up; then say "not running"; return 0; fi
  end_all 2 "$PIDF"
  say "stopped"
}

status() {
  if up && ready; then say "pid $(<"$PIDF") $(address)"; else say "down"; return 3; fi
}

address() { echo "127.0.0.1:$PORT"; }

obey
