# Finds the packages and the tests that scripts/test runs. That script sources this file.

PACKAGES=(./...) # --since narrows this down

# tested_packages TAGS PATTERN...: prints the packages that have tests. go test ./... would also compile the others.
tested_packages() { go list -e -find -tags "$1" -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "${@:2}"; }

# test_files TAGS: prints the test files that are compiled with these build tags.
test_files() {
  go list -e -find -tags "$1" -f '{{range .TestGoFiles}}{{$.ImportPath}}/{{.}} {{end}}{{range .XTestGoFiles}}{{$.ImportPath}}/{{.}} {{end}}' "${PACKAGES[@]}" |
    sed "s|$MODULE/||g"
}

# tagged_tests PART FILE...: prints "PART PACKAGE TEST" for each test in those files that have the part's build tag.
tagged_tests() {
  grep -lE "^//go:build (.*[^a-z!])?${TAG[$1]}([^a-z]|\$)" "${@:2}" |
    xargs grep -HE '^func Test[A-Za-z0-9_]*\([a-z]+ \*testing\.T\)' /dev/null |
    sed -E "s|^(.*)/[^/]*:func ([A-Za-z0-9_]*).*|$1 $MODULE/\1 \2|"
}

# select_affected sets PACKAGES to those that the changes after $SINCE can affect, and deselects the parts that have no
# test in them. It ends the script if no test remains.
select_affected() {
  local part affected files
  for part in quick $LATER; do
    if selected "$part"; then misuse "--since does not apply to $part: choose other parts with --only, such as --only unit"; fi
  done
  affected=$(go run ./scripts/affected -tags "$ALL_TAGS" "$SINCE") || return 1
  if [[ -z $affected ]]; then
    echo "scripts/test: nothing has changed since $SINCE, so no test has run"
    exit 0
  fi
  mapfile -t PACKAGES <<<"$affected"
  echo "the changes since $SINCE can affect the tests of ${#PACKAGES[@]} packages"

  files=$(test_files "$ALL_TAGS") || return 1
  for part in "${!TAG[@]}"; do
    # shellcheck disable=SC2086
    if [[ -z $(tagged_tests "$part" $files) ]]; then EXCEPT+=",$part"; fi
  done
  grep -qx "$MODULE/coordinator/coordtest" <<<"$affected" || EXCEPT+=,sim
  grep -qx "$MODULE/cmd/tridentd" <<<"$affected" || EXCEPT+=,console
  for part in $ALL; do
    if selected "$part"; then return 0; fi
  done
  echo "scripts/test: those packages have no test in the selected parts, so no test has run"
  exit 0
}
