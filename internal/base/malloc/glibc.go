//go:build linux && cgo

package malloc

/*
#include <malloc.h>

static void set_mmap_threshold(int bytes) {
#ifdef __GLIBC__
	mallopt(M_MMAP_THRESHOLD, bytes);
#endif
}
*/
import "C"

func setMmapThreshold(bytes int) { C.set_mmap_threshold(C.int(bytes)) }
