package plan

// MinMemoryLimit is the smallest memory limit of a run, in bytes.
const MinMemoryLimit = 64 << 20
