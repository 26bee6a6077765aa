package sizes

import "time"

const (
	Block  = 64
	Pause  = time.Second
	length = 64
	scaled = 64
	twice  = 64
)

var (
	Array [length]byte
	Share = scaled * 0.3
)

func PauseText() string { return Pause.String() }

func Local() int {
	const local, twice = 100, 200
	return min(local, twice)
}
