# shellcheck shell=bash
# Tools, releases and processes for the parts of deploy/check. $TMP is the directory of the running part.

DIST=$WORK/dist

as_root() { if ((EUID)); then sudo "$@"; else "$@"; fi; }

# conda NAME PACKAGE...: fetches packages from conda-forge into the cache, and prints the directory of their programs.
conda() (
  local cache=${XDG_CACHE_HOME:-$HOME/.cache}/tridentd/$1 packages=("${@:2}")
  mkdir -p "$cache"
  exec 8>"$cache/lock"
  flock 8
  if [[ $(cat "$cache/complete" 2>/dev/null) != "${packages[*]}" ]]; then
    command -v micromamba >/dev/null || die "install micromamba, which fetches ${packages[*]}"
    say "fetching ${packages[*]} from conda-forge (once)" >&2
    rm -rf "$cache/complete" "$cache/root"
    micromamba create -y -p "$cache/root" --override-channels -c conda-forge "${packages[@]}" >"$cache/log" 2>&1 ||
      die "micromamba failed (log: $cache/log)"
    echo "${packages[*]}" >"$cache/complete"
  fi
  echo "$cache/root/bin"
)

# install_tools puts the tools in PATH, and Helm 3 in $HELM3. It installs nothing in the system, so no package can start
# a service.
install_tools() {
  local bin tool missing=()
  bin=$(conda deploy-conda kubernetes-helm=4.2 kubernetes-server=1.34 kubernetes-client=1.34 etcd=3.4 shellcheck) || exit 1
  PATH=$bin:$PATH
  HELM3=$(conda deploy-helm3 kubernetes-helm=3.19)/helm || exit 1
  for tool in curl jq mandoc openssl prometheus rpm skopeo socat systemd-analyze umoci; do
    command -v "$tool" >/dev/null || missing+=("${tool%-analyze}")
  done
  DEBS=''
  ((${#missing[@]})) || return 0
  debs "deploy-debs-$(cksum <<<"${missing[*]}" | cut -d' ' -f1)" "${missing[@]}"
  PATH=$PATH:$DEBS/usr/bin:$DEBS/bin
}

# release DIR: builds a release for this machine. If the working tree has changes, it packs those instead of HEAD.
release() {
  local binary=$BINARY
  if [[ -z $binary && -n $(git status --porcelain --untracked-files=no) ]]; then
    binary=$WORK/tridentd
    CGO_ENABLED=0 scripts/build "$binary"
  fi
  scripts/release --platforms "$(go env GOHOSTOS)/$(go env GOHOSTARCH)" ${binary:+--binary "$binary"} --out "$1"
}

# need_release builds $DIST once, and unpacks its archive into $ARCHIVE.
ARCHIVE=$WORK/archive
need_release() {
  [[ ! -d $ARCHIVE ]] || return 0
  release "$DIST"
  mkdir "$ARCHIVE"
  tar -C "$ARCHIVE" --strip-components=1 -xzf "$DIST"/tridentd_*.tar.gz
}

# reserve_ports sets PORT. The nine ports after it are free too.
reserve_ports() { PORT=$(DIR=$TMP CMD=start pick_port {1..9}); }

# start NAME COMMAND...: runs a process until the part ends. Its pid is $!.
start() { spawn "${@:2}" >"$TMP/$1.log" 2>&1; }

# server NAME: starts one of scripts/servers until the part ends, and sets PORT.
server() {
  PORT=$(DIR=$TMP/$1 CMD=start pick_port 1 2 10 20)
  at_exit "scripts/servers/$1.sh" clean --dir "$TMP/$1"
  "scripts/servers/$1.sh" start --dir "$TMP/$1" --port "$PORT"
}

CLEANUP=()
at_exit() { CLEANUP+=("${*@Q}"); }

# finish_part STATUS: stops the part's processes, the latest first, and shows their logs after a failure.
finish_part() {
  local pid command
  set +eE
  trap - ERR
  if (($1)); then find "$TMP" -maxdepth 1 -name '*.log' -exec tail -v -n 10 {} +; fi
  for pid in $(jobs -p | tac); do kill -TERM -- "-$pid" 2>/dev/null && wait "$pid"; done
  for command in "${CLEANUP[@]}"; do eval "$command"; done
  exit "$1"
}

# eventually COMMAND...: waits until the command succeeds.
eventually() {
  local deadline=$((SECONDS + 300))
  until "$@" >"$TMP/eventually.log" 2>&1; do
    ((SECONDS < deadline)) || die "still failing after 5 minutes: $*"
    sleep 0.5
  done
}

# refuses TEXT COMMAND...: the command fails, and its output contains the text.
refuses() {
  local out
  if out=$("${@:2}" 2>&1); then die "expected a failure: ${*:2}"; fi
  [[ $out == *"$1"* ]] || die "expected \"$1\" in: $out"
}

get() { curl --silent --show-error --fail --noproxy '*' --max-time 60 "$@"; }
