package stageport

import "fmt"

// InSlotsError is the cause with which a store refuses what it could do if it had the rows of a cluster's slots.
type InSlotsError struct {
	Slots       int
	Consequence string
}

func (e *InSlotsError) Error() string {
	return fmt.Sprintf("the store's rows are in the %d slots of a cluster, so %s", e.Slots, e.Consequence)
}
