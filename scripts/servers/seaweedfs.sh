#!/usr/bin/env bash
# A real S3 server (SeaweedFS) on 127.0.0.1. See README.md.
set -euo pipefail
PROG=seaweedfs.sh
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=lib.sh
. "$HERE/lib.sh"
# shellcheck source=one.sh
. "$HERE/one.sh"

VERSION=4.18

usage() {
  cat <<'U'
usage: seaweedfs.sh start|stop|status|address|kill|pause|resume|prepare|clean [options]
  start       start the server, wait until it serves S3
  stop        SIGTERM, wait until it is gone; data stay
  status      one line; exit 0 if it is up, 3 if not
  address     print the S3 endpoint; the access key and the secret key are both "tridentd"
  kill        SIGKILL (a crash)
  pause       SIGSTOP (a hang: connections stay open, nothing answers); resume continues it
  prepare     fetch the server, unless it is installed or cached
  clean       stop, then remove the data directory
options:
  --port N      S3 port (18333), or "auto" for a free one; the server also uses N+1 to N+7
  --dir D       data, logs, pid file (${TMPDIR:-/tmp}/tridentd-seaweedfs-PORT)
  --set K=V     a flag of "weed server" (at start; may be repeated)
environment: WEED the program (weed in PATH, else fetched from conda-forge with micromamba),
  WEED_WAIT seconds to wait for readiness (120)
U
}

options 18333 seaweedfs "$@"
conf_of() { echo "$DIR/s3.json"; }
up() { running "$PIDF" "$DIR/s3.json"; }

# find_server sets $SERVER to the program.
find_server() {
  local cache="${XDG_CACHE_HOME:-$HOME/.cache}/tridentd/seaweedfs-$VERSION"
  SERVER=${WEED:-$(command -v weed || true)}
  if [[ -n $SERVER ]]; then return 0; fi
  SERVER=$cache/root/bin/weed
  mkdir -p "$cache"
  exec 8>"$cache/lock"
  flock 8
  if [[ ! -f $cache/complete ]]; then
    command -v micromamba >/dev/null 2>&1 || die "neither weed nor micromamba is in PATH; install one of them, or set WEED"
    say "fetching SeaweedFS $VERSION from conda-forge (once)"
    rm -rf "$cache/root"
    micromamba create -y -p "$cache/root" --override-channels -c conda-forge "seaweedfs=$VERSION" >"$cache/micromamba.log" 2>&1 ||
      { tail -n 3 "$cache/micromamba.log" >&2; die "micromamba could not fetch SeaweedFS (log: $cache/micromamba.log)"; }
    touch "$cache/complete"
  fi
  exec 8>&-
}

# The master assigns a file id only once it leads and a volume server has joined.
ready() { answers "$PORT" /healthz && answers $((PORT + 2)) /dir/assign; }

start() {
  local i flags=()
  own_port
  if up && ready; then say "already running: $(address)"; return 0; fi
  find_server
  if ! up; then
    for i in {0..7}; do free_port_or_die $((PORT + i)) SeaweedFS; done
    echo "$PORT" >"$DIR/port"
    mkdir -p "$DIR/data"
    # The user "limited" may use only the prefix allowed/ of the bucket "shared".
    cat >"$DIR/s3.json" <<'J'
{"identities": [
  {"name": "tridentd", "credentials": [{"accessKey": "tridentd", "secretKey": "tridentd"}], "actions": ["Admin", "Read", "List", "Write"]},
  {"name": "limited", "credentials": [{"accessKey": "limited", "secretKey": "limited"}],
   "actions": ["Read:shared/allowed/*", "List:shared/allowed/*", "Write:shared/allowed/*"]}
]}
J
    for i in "${SETS[@]}"; do flags+=("-$i"); done
    cd "$DIR" # weed reads configuration files from its working directory
    spawn "$PIDF" "$DIR/stdout.log" "$SERVER" -logtostderr server -dir "$DIR/data" \
      -ip 127.0.0.1 -ip.bind 127.0.0.1 -master.telemetry=false -master.peers none \
      -s3 -s3.config "$DIR/s3.json" -s3.port "$PORT" -s3.port.grpc $((PORT + 1)) -s3.port.iceberg 0 \
      -master.port $((PORT + 2)) -master.port.grpc $((PORT + 3)) -volume.port $((PORT + 4)) -volume.port.grpc $((PORT + 5)) \
      -filer.port $((PORT + 6)) -filer.port.grpc $((PORT + 7)) \
      -s3.localSocket "$DIR/s3.sock" -filer.localSocket "$DIR/filer.sock" \
      -master.volumeSizeLimitMB 64 -volume.max 100 -volume.preStopSeconds 0 "${flags[@]}"
  fi
  await_ready "${WEED_WAIT:-120}"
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
