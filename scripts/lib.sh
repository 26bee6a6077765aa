# Shared by scripts/test and .ci/run; sourced from the root of the repository, not run.

# A checkout that another user owns (a container's volume) has no version that Go could stamp. Add no flag here that
# changes how packages are compiled: the tests reuse those that a plain go run or go install has built.
export GOFLAGS="${GOFLAGS:+$GOFLAGS }-buildvcs=false"

# The compiler, the linter and most tests allocate heavily on small heaps. Collecting less often saves CPU time.
export GOGC=${GOGC:-400}

MODULE=$(go list -m) || exit 1

# compile_with FLAG PATH...: compiles the packages at and below each import path with a flag, and without debug
# information. The flags are in GOFLAGS, because some tests run the go command themselves.
#
# Each import path adds about three seconds to loading all tests, because the go command compiles a regular expression
# for each match. A relative path is free, but applies only to commands that run in the root of the repository.
compile_with() {
  local path
  for path in "${@:2}"; do GOFLAGS+=" '-gcflags=$path/...=$1 -dwarf=false'"; done
}

# These packages take long to compile, and cmd/tridentd imports none of them. Ours instantiate the generic API of package
# engine for many types. Without inlining they compile in 60 % of the time. Add none whose tests count allocations.
SLOW_TO_COMPILE=("$MODULE/examples"
  ./internal/test/{compat,deployments,differential,e2e,keptoutput,processtest,shapes,userfuncs,values}
  cloud.google.com github.com/{cncf,envoyproxy} gocloud.dev google.golang.org/{api,grpc} go.opentelemetry.io)

# The build tag of each part of the tests that needs servers.
declare -A TAG=([kafka]=realkafka [zookeeper]=realzk [sql]=realsql [redis]=realredis [crash]=crash)

# comma WORD...: prints the words, separated by commas.
comma() { local IFS=,; echo "$*"; }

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
