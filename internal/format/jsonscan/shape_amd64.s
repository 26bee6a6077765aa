//go:build !purego

#include "go_asm.h"
#include "textflag.h"

DATA characters<>+0(SB)/8, $"\"\\ 09"
GLOBL characters<>(SB), RODATA|NOPTR, $8

#define QUOTES      Y3
#define BACKSLASHES Y4
#define SPACES      Y5
#define ZEROS       Y6
#define NINES       Y7

#define DOC    SI
#define SIZE   R8  // len(doc)
#define LAST   R9  // the position of the document's last vector
#define MEMBER DI  // &shape[n]
#define N      R10
#define LEAD   AX  // where the member's lead starts
#define START  BX  // where its value starts
#define END    R11 // where the value ends, without a closing quote
#define NEXT   R12 // where the next lead starts
#define KIND   R13

// WINDOW loads the vector at pos into Y0. If that would pass the document's end, it loads the last vector instead. CX
// is the number of loaded bytes before pos.
#define WINDOW(pos) \
	MOVQ    pos, DX; \
	CMPQ    DX, LAST; \
	CMOVQGT LAST, DX; \
	MOVQ    pos, CX; \
	SUBQ    DX, CX; \
	VMOVDQU (DOC)(DX*1), Y0

// SPECIAL sets a bit of DX for each quote, backslash, control character and non-ASCII byte in Y0. The last are negative.
#define SPECIAL \
	VPCMPEQB  Y0, QUOTES, Y1; \
	VPCMPEQB  Y0, BACKSLASHES, Y2; \
	VPCMPGTB  Y0, SPACES, Y0; \
	VPOR      Y1, Y2, Y1; \
	VPOR      Y0, Y1, Y0; \
	VPMOVMSKB Y0, DX

// func matchVectors(doc []byte, shape []member, spans []Span, i, n int) (next, count int)
TEXT ·matchVectors(SB), NOSPLIT, $0-104
	MOVQ   doc_base+0(FP), DOC
	MOVQ   doc_len+8(FP), SIZE
	LEAQ   -const_vectorSize(SIZE), LAST
	MOVQ   i+72(FP), LEAD
	MOVQ   n+80(FP), N
	IMUL3Q $member__size, N, MEMBER
	ADDQ   shape_base+24(FP), MEMBER

	VPBROADCASTB characters<>+0(SB), QUOTES
	VPBROADCASTB characters<>+1(SB), BACKSLASHES
	VPBROADCASTB characters<>+2(SB), SPACES
	VPBROADCASTB characters<>+3(SB), ZEROS
	VPBROADCASTB characters<>+4(SB), NINES

lead:
	CMPQ N, shape_len+32(FP)
	JGE  done
	MOVQ member_size(MEMBER), START
	CMPQ START, $const_vectorSize
	JGT  done
	ADDQ LEAD, START
	CMPQ START, SIZE
	JGE  done

	WINDOW(LEAD)
	MOVQ      MEMBER, DX
	SUBQ      CX, DX
	VPCMPEQB  (member_text+const_vectorSize)(DX), Y0, Y0
	VPMOVMSKB Y0, DX
	NOTL      DX
	SHRL      CX, DX
	TESTL     DX, member_byteMask(MEMBER)
	JNZ       done

	CMPB (DOC)(START*1), $0x22 // "
	JNE  number
	INCQ START
	MOVQ START, END

text:
	CMPQ    END, LAST
	JGT     lastText
	VMOVDQU (DOC)(END*1), Y0
	SPECIAL
	TESTL   DX, DX
	JNZ     textEnd
	ADDQ    $const_vectorSize, END
	JMP     text

lastText:
	VMOVDQU (DOC)(LAST*1), Y0
	SPECIAL
	MOVQ    END, CX
	SUBQ    LAST, CX
	SHRQ    CX, DX
	TESTL   DX, DX
	JZ      done

textEnd:
	TZCNTL DX, DX // BSF on processors that lack it
	ADDQ   DX, END
	CMPB   (DOC)(END*1), $0x22 // "
	JNE    done
	LEAQ   1(END), NEXT
	MOVL   $const_String, KIND

store:
	MOVLQSX member_field(MEMBER), DX
	TESTQ   DX, DX
	JS      advance
	IMUL3Q  $Span__size, DX, DX
	ADDQ    spans_base+48(FP), DX
	CMPB    Span_Kind(DX), $const_Missing
	JNE     done
	MOVQ    START, Span_Start(DX)
	MOVQ    END, Span_End(DX)
	MOVB    KIND, Span_Kind(DX)

advance:
	MOVQ NEXT, LEAD
	INCQ N
	ADDQ $member__size, MEMBER
	JMP  lead

number:
	WINDOW(START)
	VPCMPGTB  Y0, ZEROS, Y1
	VPCMPGTB  NINES, Y0, Y0
	VPOR      Y0, Y1, Y0
	VPMOVMSKB Y0, DX
	SHRL      CX, DX
	TESTL     DX, DX
	JZ        done
	TZCNTL    DX, DX
	LEAQ      (START)(DX*1), END
	CMPL      DX, $1
	JLT       done
	JEQ       numberEnd
	CMPB      (DOC)(START*1), $0x30 // a leading zero
	JEQ       done

numberEnd:
	MOVQ END, NEXT
	MOVL $const_Number, KIND
	CMPB (DOC)(END*1), $0x2c // ,
	JEQ  store
	CMPB (DOC)(END*1), $0x7d // }
	JEQ  store

done:
	VZEROUPPER
	MOVQ LEAD, next+88(FP)
	MOVQ N, count+96(FP)
	RET
