version: "2"

run:
  timeout: 15m
  build-tags: [realkafka, realzk, realsql, realredis, realiceberg, crash]

formatters:
  enable: [gofumpt, gci]
  settings:
    gofumpt:
      module-path: github.com/tridentd/tridentd
    gci:
      sections: [standard, default, prefix(github.com/tridentd/tridentd)]
  exclusions:
    generated: strict

linters:
  default: none
  enable:
    - bodyclose
    - depguard
    - errcheck
    - errorlint
    - exhaustive
    - forbidigo
    - gochecksumtype
    - govet
    - ineffassign
    - misspell
    - modernize
    - nolintlint
    - revive
    - rowserrcheck
    - sqlclosecheck
    - staticcheck
    - unused
    - usetesting
  settings:
    # The rules on imports are a test (internal/test/lint). These are repeated so that an editor shows them at once.
    depguard:
      rules:
        coordinator:
          list-mode: lax
          files: ["**/coordinator/*.go", "!$test"]
          deny:
            - {pkg: os, desc: the coordinator does no I/O}
            - {pkg: net, desc: the coordinator does no I/O}
            - {pkg: sync, desc: the coordinator has no goroutines}
            - {pkg: context, desc: the coordinator never waits}
            - {pkg: github.com/hashicorp/go-hclog, desc: the coordinator logs nothing}
        decide:
          list-mode: lax
          files: ["**/change/decide/*.go", "!**/change/decide/facts*.go", "!$test"]
          deny:
            - {pkg: context, desc: a decision reads nothing but its Facts}
            - {pkg: github.com/tridentd/tridentd/pebblestate, desc: a decision reads nothing but its Facts}
        pebble:
          list-mode: lax
          files: ["!**/pebblestate/**", "!**/bench/**", "!**/engine/enginetest/**", "!**/internal/operate/scripted/**", "!**/replay/replaytest/**", "!$test"]
          deny:
            - {pkg: github.com/cockroachdb/pebble/v2, desc: package pebblestate owns the one database}
        kafka:
          list-mode: lax
          files:
            - "!**/emitter/kafka/**"
            - "!**/internal/client/kafkaconn/**"
            - "!**/connect/kafka/**"
            - "!**/connect/schema/**"
            - "!**/txstate/kafkagroup/**"
            - "!**/txstate/kafkajournal/**"
            - "!**/sink/kafkasink/**"
            - "!**/cluster/**"
            - "!**/daemon/**"
            - "!**/bench/**"
            - "!**/internal/test/e2e/**"
            - "!**/internal/test/testenv/**"
            - "!$test"
          deny:
            - {pkg: github.com/twmb/franz-go, desc: Kafka is spoken in the packages named after it}
        testing:
          list-mode: lax
          files: ["!$test", "!**/*test/**", "!**/testenv/**"]
          deny:
            - {pkg: testing, desc: tests only}
            - {pkg: pgregory.net/rapid, desc: tests only}
        unsafe:
          list-mode: lax
          files: ["!**/internal/base/mem/**", "!**/internal/base/malloc/glibc.go"] # what cgo generates imports it
          deny:
            - {pkg: unsafe$, desc: package internal/base/mem has typed operations}
        replaced:
          list-mode: lax
          deny:
            - {pkg: log$, desc: hclog}
            - {pkg: math/rand$, desc: Batch.Rand; in tests math/rand/v2}
            - {pkg: github.com/pkg/errors, desc: the standard library's errors}
            - {pkg: io/ioutil, desc: os and io}
    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (*github.com/cespare/xxhash/v2.Digest).Write
        - (*github.com/cespare/xxhash/v2.Digest).WriteString
        - (io.ReadCloser).Close
    # A switch that must handle every column type (vec.Kind, value.Kind) has no default, so that a new type is reported.
    # The ignored types are tags and causes, of which a function handles only a few.
    exhaustive:
      default-signifies-exhaustive: true
      ignore-types:
        - ^reflect\.Kind$
        - /(agg|internal/(base/aggcell|compile/scalar|format/jsonscan))\.
        - /base/value\.nullability$
        - /batch\.Code$
        - /errorfs\.
      ignore-constants:
        - /base/vec\.Object$ # no column has this kind
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until|After|AfterFunc|NewTimer|NewTicker|Tick|Sleep)$
          msg: time comes in from the caller
        - pattern: ^(rand|maphash)\..*$
          pkg: ^(math/rand|math/rand/v2|hash/maphash)$
          msg: numbers come from Batch.Rand, hashes from xxhash
    govet:
      enable-all: true
      disable: [fieldalignment, shadow]
    nolintlint:
      require-explanation: true
      require-specific: true
      allow-unused: false
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: exported
          arguments: [disableChecksOnConstants]
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: unexported-return
        - name: unreachable-code
        - name: unused-parameter
        - name: var-naming
          arguments: [[], [], [{skip-package-name-checks: true}]]
        - name: waitgroup-by-value
    staticcheck:
      checks: [all, -QF*, -S1016, -ST1003, -ST1005]
  exclusions:
    generated: strict
    rules:
      # These functions read the rows and check their error.
      - linters: [rowserrcheck]
        source: sqldb\.(Texts|Pairs|ScanColumns)\(
      # Clocks and random numbers are forbidden where a result is computed, and there alone.
      - linters: [forbidigo]
        path-except: ^(agg|batch|codec|coordinator|decimal|emitter|spec|state|txstate|window)/[^/]+\.go$|^internal/(compile|op|plan|lang/(bind|connectors|decl|diag|expr|pipeline|setting|yaml)|base/(aggcell|aggfunc|enc|names|types|value|vec)|format/(csvscan|jsonscan)|change/(changeplan|continuity|definition|fillplan|plandiff|relayout|succession)|runtime/(compute|deliver|exchange|exec|lifecycle|query|timing|verify|watermark)|cluster/remote)/
      - linters: [forbidigo]
        path: _test\.go$|^internal/op/optest/
      - linters: [errcheck, bodyclose, errorlint, nolintlint, revive]
        path: _test\.go$
      # Stored data has these encodings: Parquet files of older writers, and the records of journals.
      - linters: [staticcheck]
        text: "^SA1019: .*(format\\.PlainDictionary|s2\\.Encode) is deprecated"
      # Structs that tests hand to reflection have fields that nobody reads.
      - linters: [unused]
        path: _test\.go$
        text: ^field
      # Scripts and simulations look at a few events and actions and pass the others on.
      - linters: [gochecksumtype, exhaustive]
        path: ^coordinator/coordtest/

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
