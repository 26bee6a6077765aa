package pgserve_test

import _ "github.com/tridentd/tridentd/adhoc" // it imports pgserve, so the tests inside the package cannot import it
