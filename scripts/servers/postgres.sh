#!/usr/bin/env bash
# A real PostgreSQL on 127.0.0.1. See README.md.
set -euo pipefail
PROG=postgres.sh
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=lib.sh
. "$HERE/lib.sh"
# shellcheck source=one.sh
. "$HERE/one.sh"

usage() {
  cat <<'U'
usage: postgres.sh start|stop|status|address|psql|kill|pause|resume|prepare|clean [options]
  start       start the server, wait until it takes connections
  stop        a fast shutdown: clients are sent away; data stay
  status      one line; exit 0 if it is up, 3 if not
  address     print the URL of the database, with the password, which is "tridentd"
  psql        run the statements of standard input in that database
  kill        SIGKILL (a crash)
  pause       SIGSTOP (a hang: connections stay open, nothing answers); resume lets it go on
  prepare     fetch the server, unless it is installed or cached
  clean       stop, then remove the data directory
options:
  --port N      port (15432), or "auto" for a free one
  --dir D       data, logs, pid file (${TMPDIR:-/tmp}/tridentd-postgres-PORT)
  --set K=V     a setting of the server (at start; may be repeated). With primary_conninfo, a new server is a physical
                standby, which begins as a copy of that primary
environment: PG_BIN where postgres and initdb lie (PATH, /usr/lib/postgresql/*/bin, else fetched with apt-get),
  PG_VERSION a version to use instead (18, 16.8), which micromamba fetches from conda-forge once,
  PG_USER whom it runs as if root calls (postgres, else nobody), PG_WAIT seconds to wait for readiness (60)
U
}

options 15432 postgres "$@"
conf_of() { echo "$DIR/data"; }
up() { running "$PIDF" "$DIR/data"; }

# conda_bin leaves in $BIN the folder of the programs of $PG_VERSION.
conda_bin() {
  local cache="${XDG_CACHE_HOME:-$HOME/.cache}/tridentd/postgres-$PG_VERSION"
  # Under root the programs run as another user, and refuse to start from a folder that this user cannot reach.
  if [[ $(id -u) == 0 ]]; then cache=/var/cache/tridentd/postgres-$PG_VERSION; fi
  [[ $PG_VERSION =~ ^[0-9]+(\.[0-9]+)?$ ]] || die "PG_VERSION '$PG_VERSION' is not a version, such as 18 or 16.8"
  BIN=$cache/env/bin
  mkdir -p "$cache"
  exec 8>"$cache/lock"
  flock 8
  if [[ ! -f $cache/complete ]]; then
    command -v micromamba >/dev/null 2>&1 || die "install micromamba, which fetches PostgreSQL $PG_VERSION from conda-forge"
    say "fetching PostgreSQL $PG_VERSION from conda-forge (once)"
    rm -rf "$cache/env"
    micromamba create -y -p "$cache/env" --override-channels -c conda-forge "postgresql=$PG_VERSION" >"$cache/micromamba.log" 2>&1 ||
      { tail -n 3 "$cache/micromamba.log" >&2; die "micromamba could not fetch PostgreSQL $PG_VERSION (log: $cache/micromamba.log)"; }
    touch "$cache/complete"
  fi
  exec 8>&-
}

# find_server leaves the folder of the server's programs in $BIN.
find_server() {
  local d
  if [[ -n ${PG_VERSION:-} ]]; then conda_bin; return 0; fi
  for d in ${PG_BIN:+"$PG_BIN"} "$(dirname "$(readlink -f "$(command -v postgres || echo /none/postgres)")")" $(printf '%s\n' /usr/lib/postgresql/*/bin | sort -rV); do
    if [[ -x $d/postgres && -x $d/initdb && -x $d/pg_isready ]]; then BIN=$d; return 0; fi
  done
  command -v apt-get >/dev/null 2>&1 || die "postgres and initdb not found in PATH or /usr/lib/postgresql; install PostgreSQL, or name one with TRIDENTD_TEST_POSTGRES"
  debs postgres postgresql
  for d in "$DEBS"/usr/lib/postgresql/*/bin; do BIN=$d; done
  [[ -x $BIN/initdb ]] || die "Debian's postgresql has no initdb in $DEBS"
}

# as_user leaves in $AS what puts a command under a user that isn't root, for whom PostgreSQL refuses to run.
as_user() {
  AS=()
  [[ $(id -u) == 0 ]] || return 0
  local user=${PG_USER:-}
  if [[ -z $user ]]; then user=nobody; if id -u postgres >/dev/null 2>&1; then user=postgres; fi; fi
  command -v setpriv >/dev/null 2>&1 || die "setpriv not found in PATH (Debian: apt-get install util-linux)"
  AS=(setpriv "--reuid=$user" "--regid=$(id -g "$user")" --clear-groups)
  # Folders above may be root's alone; passing through them is all that is allowed beyond the user's own rights.
  if "${AS[@]}" --inh-caps=+dac_read_search --ambient-caps=+dac_read_search true 2>/dev/null; then
    AS+=(--inh-caps=+dac_read_search --ambient-caps=+dac_read_search)
  fi
  chown "$user" "$DIR/data" "$DIR/stdout.log" "$DIR/password"
}

ready() { "$BIN/pg_isready" -q -h 127.0.0.1 -p "$PORT"; }

# copy_primary creates the data of a standby, if the settings name a primary.
copy_primary() {
  local k
  for k in "${SETS[@]}"; do
    [[ $k == primary_conninfo=* ]] || continue
    (cd / && "${AS[@]}" "$BIN/pg_basebackup" -D "$DIR/data" -d "${k#*=}" --checkpoint=fast --write-recovery-conf --no-sync) ||
      die "pg_basebackup failed"
  done
}

start() {
  own_port
  find_server
  if up && ready; then say "already running: $(address)"; return 0; fi
  up || free_port_or_die "$PORT" "PostgreSQL"
  echo "$PORT" >"$DIR/port"
  mkdir -p -m 700 "$DIR/data"
  touch "$DIR/stdout.log"
  # The MD5 hash of the password and the user's name. Tests connect so often that SCRAM would take a tenth of their time.
  echo md598856fb3eab7bbfb7f944233d887093b >"$DIR/password"
  as_user
  [[ -s $DIR/data/PG_VERSION ]] || copy_primary
  if [[ ! -s $DIR/data/PG_VERSION ]]; then
    (cd / && "${AS[@]}" "$BIN/initdb" -D "$DIR/data" -U tridentd --pwfile="$DIR/password" \
      --auth-host=md5 --auth-local=scram-sha-256 -E UTF8 --locale=C -N) >"$DIR/initdb.log" 2>&1 ||
      { tail -n 5 "$DIR/initdb.log" >&2; die "initdb failed (log: $DIR/initdb.log)"; }
  fi
  if ! up; then
    local sets=() k
    for k in "${SETS[@]}"; do sets+=(-c "$k"); done
    cd /
    spawn "$PIDF" "$DIR/stdout.log" "${AS[@]}" "$BIN/postgres" -D "$DIR/data" -p "$PORT" -c listen_addresses=127.0.0.1 \
      -c unix_socket_directories= -c max_connections=200 -c shared_buffers=64MB -c timezone=UTC -c log_timezone=UTC "${sets[@]}"
  fi
  await_ready "${PG_WAIT:-60}"
  say "ready: 127.0.0.1:$PORT ($("$BIN/postgres" --version), dir $DIR)"
}

stop() {
  if ! up; then say "not running"; return 0; fi
  # TERM would wait for the clients to leave.
  kill -INT "$(<"$PIDF")" 2>/dev/null || true
  # shellcheck disable=SC2046
  kill -CONT $(family "$PIDF") 2>/dev/null || true
  end_all 15 "$PIDF"
  say "stopped"
}

status() {
  if up && port_open "$PORT"; then say "pid $(<"$PIDF") 127.0.0.1:$PORT"; else say "down"; return 3; fi
}

address() { echo "postgres://tridentd:tridentd@127.0.0.1:$PORT/postgres?sslmode=disable"; }

if [[ $CMD == psql ]]; then
  find_server
  # Debian's packages, if only the server had to be unpacked, leave the client where it is installed.
  exec "$(PATH=$BIN:$PATH command -v psql || echo psql)" -X -q -v ON_ERROR_STOP=1 "$(address)"
fi
obey
