//go:build !purego

#include "textflag.h"

#define FEEDS DI
#define N     AX
#define LASTN R8 // the largest N that leaves room for 64 more
#define DATA  SI
#define DONE  BX
#define LAST  R9 // the largest DONE that leaves 64 bytes
#define MASK  DX // a bit for each line feed that is not stored yet
#define COUNT R10

// STORE stores the position of the first bit of MASK, and clears that bit. Without a bit it stores garbage.
#define STORE(to) \
	TZCNTQ MASK, CX; \
	ADDQ   DONE, CX; \
	MOVL   CX, to; \
	BLSRQ  MASK, MASK

// func findFeedsAVX2(feeds []uint32, data []byte) (n, done int)
//
// Each round stores two positions whether they exist or not, so lines of 32 bytes or more mispredict no branch.
TEXT ·findFeedsAVX2(SB), NOSPLIT, $0-64
	MOVQ feeds_base+0(FP), FEEDS
	MOVQ feeds_len+8(FP), LASTN
	SUBQ $64, LASTN
	MOVQ data_base+24(FP), DATA
	MOVQ data_len+32(FP), LAST
	SUBQ $64, LAST
	XORL N, N
	XORL DONE, DONE

	MOVL         $0x0a, CX
	VMOVD        CX, X2
	VPBROADCASTB X2, Y2

round:
	CMPQ DONE, LAST
	JGT  end
	CMPQ N, LASTN
	JGT  end

	VPCMPEQB  (DATA)(DONE*1), Y2, Y0
	VPCMPEQB  32(DATA)(DONE*1), Y2, Y1
	VPMOVMSKB Y0, MASK
	VPMOVMSKB Y1, CX
	SHLQ      $32, CX
	ORQ       CX, MASK
	POPCNTQ   MASK, COUNT

	STORE((FEEDS)(N*4))
	STORE(4(FEEDS)(N*4))
	JZ   next
	LEAQ 2(N), R11

more:
	STORE((FEEDS)(R11*4))
	LEAQ 1(R11), R11 // keeps the flags
	JNZ  more

next:
	ADDQ COUNT, N
	ADDQ $64, DONE
	JMP  round

end:
	VZEROUPPER
	MOVQ N, n+48(FP)
	MOVQ DONE, done+56(FP)
	RET
