package main

import "example.com/program/sizes"

const half = max(sizes.Block/2, 1)

func main() {
	var small uint8 = half + 1
	var array [sizes.Block]byte
	println(int64(sizes.Block), small, len(array), sizes.PauseText(), sizes.Local())
}
