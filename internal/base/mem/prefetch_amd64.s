//go:build !purego

#include "textflag.h"

// func Prefetch(b []byte)
TEXT ·Prefetch(SB), NOSPLIT, $0-24
	MOVQ b_base+0(FP), SI
	MOVQ b_len+8(FP), DI
	ADDQ SI, DI
	ANDQ $-64, SI

next:
	CMPQ       SI, DI
	JAE        done
	PREFETCHT0 (SI)
	ADDQ       $64, SI
	JMP        next

done:
	RET
