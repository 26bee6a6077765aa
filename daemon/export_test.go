package daemon

// SetDemoSlots sets the number of slots of the demo's cluster. No demo may be running.
func SetDemoSlots(n int) { demoSlots = n }
