// Command record runs a program of package defaults, and prints its results. See regenerate.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/shapes/testdata/defaults"
)

func main() {
	name, dir := os.Args[1], os.Args[2]
	count, err := strconv.ParseInt(os.Args[3], 10, 64)
	if err != nil {
		log.Fatal(err)
	}
	programs := map[string]*engine.Pipeline{
		"lone":     defaults.Limits[defaults.Lone](count),
		"pair":     defaults.Limits[defaults.Pair](count),
		"deposits": defaults.Deposits(count),
		"tallies":  defaults.Tallies(count),
	}
	lines, err := defaults.Lines(context.Background(), programs[name], dir)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(strings.Join(lines, "\n"))
}
