//go:build linux && cgo

package malloc

/*
#include <malloc.h>

static void set_mmap_threshold(int bytes) {
#ifdef __GLIBC__
	mallopt(M_MMAP_THRESHOLD, bytes);
#endif
}

static void trim(void) {
#ifdef __GLIBC__
	malloc_trim(0);
#endif
}
*/
import "C"

func setMmapThreshold(bytes int) { C.set_mmap_threshold(C.int(bytes)) }

func trim() { C.trim() }
