# The settings that compile fastest, at the cost of slower code: no C, no inlining and no debug information.
# scripts/try and scripts/test --quick source this file, so that they share their compiled packages.
export CGO_ENABLED=0
export GOFLAGS="${GOFLAGS:+$GOFLAGS }-buildvcs=false '-gcflags=all=-l -dwarf=false'"

# The compiler allocates heavily on small heaps. Collecting less often saves CPU time.
export GOGC="${GOGC:-400}"
