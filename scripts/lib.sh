# Shared by scripts/test and .ci/run; sourced from the root of the repository, not run.

# A checkout that another user owns (a container's volume) has no version that Go could stamp.
export GOFLAGS="${GOFLAGS:+$GOFLAGS }-buildvcs=false"

# The compiler, the linter and most tests allocate heavily on small heaps. Collecting less often saves CPU time.
export GOGC=${GOGC:-400}

MODULE=$(go list -m) || exit 1

# LEAN_COMPILE saves a fifth of the compiler's time and does not change the code: no debug information, and one thread for
# each package, because the go command already compiles packages in parallel.
LEAN_COMPILE='-c=1 -dwarf=false'

# compile_with FLAG PATH...: compiles the packages at and below each import path with a flag. The flags are in GOFLAGS,
# because some tests run the go command themselves.
#
# Each import path adds about three seconds to loading all tests, because the go command compiles a regular expression
# for each match. A relative path is free, but applies only to commands that run in the root of the repository.
compile_with() {
  local path
  for path in "${@:2}"; do GOFLAGS+=" '-gcflags=$path/...=$1 $LEAN_COMPILE'"; done
}

# use_test_build sets the compiler flags that scripts/test and .ci/run share.
use_test_build() {
  # With -trimpath, all checkouts share compiled packages, and .ci/run can reuse them for scripts/build.
  GOFLAGS+=" -trimpath -tags=$LEAN_TAGS '-gcflags=all=$LEAN_COMPILE'"

  # Without inlining, these compile in two thirds of the time. cmd/tridentd imports none of them.
  compile_with -l ./examples ./internal/test
  compile_with '' ./internal/test/{calling,executor,memory,sqldiff,updaters} # their tests measure allocations or memory

  # The files that cgo generates name their checkout, and the linter opens that path. So that it never gets those of
  # another checkout from the cache, a checksum of this one's path goes into a flag that has no other effect here.
  compile_with "-D=$(pwd | cksum | tr ' ' -)" ./internal/base/malloc

  # Go's own linker can link the little C code that remains, and is quicker than the system's.
  if [[ $OSTYPE == linux* ]]; then export GO_EXTLINK_ENABLED=0; fi
}

# LEAN_TAGS leave out code that nothing uses: a large C library of Pebble, and the request tracing of gRPC, whose
# templates make the linker keep every exported method.
LEAN_TAGS=pebblegozstd,grpcnotrace

# The build tag of each part of the tests that needs servers.
declare -A TAG=([kafka]=realkafka [zookeeper]=realzk [sql]=realsql [redis]=realredis [iceberg]=realiceberg [crash]=crash)

# comma WORD...: prints the words, separated by commas.
comma() { local IFS=,; echo "$*"; }

# build_tags TAG...: prints the value for the flag -tags.
build_tags() { comma "$LEAN_TAGS" "$@"; }

# temp_root prints where temporary files go: in memory, unless TMPDIR is set or /dev/shm is small or forbids execution.
# Tests sync tens of thousands of times, and on a disk each sync waits for the linker's output.
temp_root() {
  if [[ -z ${TMPDIR:-} && -w /dev/shm && $(df -Pk /dev/shm | awk 'NR == 2 { print $4 }') -gt $((8 << 20)) ]] &&
    ! grep -q ' /dev/shm .*noexec' /proc/mounts; then echo /dev/shm
  else echo "${TMPDIR:-/tmp}"; fi
}

# Steps run as background jobs, each in a process group of its own, so that a signal to the script can end all of them.
# They keep their results in $WORK.
WORK=$(mktemp -d "$(temp_root)/tri.XXXXXX") || exit 1 # short: tests create Unix sockets below it
trap 'exit 130' INT
trap 'exit 143' TERM HUP

# spawn COMMAND...: starts a job. Its pid is $!.
spawn() {
  set -m
  "$@" </dev/null &
  set +m
}

# end_jobs ends the jobs that still run.
end_jobs() {
  local pid
  for pid in $(jobs -p); do kill -TERM -- "-$pid" 2>/dev/null; done
  wait
}

# low_priority COMMAND...: for use with spawn. The job then takes the CPU time that tests leave while they wait.
low_priority() {
  local pid=$BASHPID
  renice -n 19 -p "$pid" >/dev/null 2>&1
  "$@"
}

# record NAME STATE DETAIL: adds a line to the summary. The state FAILED fails the script.
record() { printf '  %-16s %-12s %s\n' "$@" >>"$WORK/summary"; }

# NOT_CHECKED is the exit status of a step that could not reach an external service. It does not fail the script.
NOT_CHECKED=75

# step NAME COMMAND...: runs a command, and records its result and its times.
step() {
  local name=$1 state TIMEFORMAT='%0R s (CPU: %0U s user, %0S s system)'
  shift
  printf '\n== %s\n' "$name"
  { time "$@" 2>&1; } 2>"$WORK/$name.time"
  case $? in
    0) state=ok;;
    "$NOT_CHECKED") state="not checked";;
    *) state=FAILED;;
  esac
  record "$name" "$state" "$(tail -n 1 "$WORK/$name.time")"
}

# await PID: waits for a job. A job that is killed records nothing itself.
await() { wait "$1" || record "job $1" FAILED "exit status $?"; }

# summary TITLE: prints the summary, and fails if a step has failed.
summary() {
  printf '\n== %s, after %d s\n' "$1" "$SECONDS"
  cat "$WORK/summary" && ! grep -q ' FAILED ' "$WORK/summary"
}
