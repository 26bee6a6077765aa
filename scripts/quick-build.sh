# The settings that compile fastest, at the cost of slower code: no C, no inlining and no debug information. The go
# command compiles packages in parallel, so one thread for each (-c=1) saves CPU time.
#
# scripts/try and scripts/test --quick source this file, so that they share their compiled packages.
export CGO_ENABLED=0
export GOFLAGS="${GOFLAGS:+$GOFLAGS }-buildvcs=false '-gcflags=all=-l -c=1 -dwarf=false'"
