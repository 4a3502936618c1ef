#include "textflag.h"

// hookClock puts shifted between the runtime and the vDSO.
TEXT ·hookClock(SB), NOSPLIT, $0-0
	MOVQ runtime·vdsoClockgettimeSym(SB), AX
	MOVQ AX, ·realClockGettime(SB)
	LEAQ shifted<>(SB), AX
	MOVQ AX, runtime·vdsoClockgettimeSym(SB)
	RET

// shifted is C's clock_gettime: the clock is in DI, the address of the timespec in SI.
TEXT shifted<>(SB), NOSPLIT|NOFRAME, $0
	MOVQ  ·realClockGettime(SB), AX
	TESTL DI, DI
	JEQ   realtime
	JMP   AX

realtime:
	PUSHQ SI
	CALL  AX
	POPQ  SI
	MOVQ  ·clockOffset(SB), CX
	MOVQ  (CX), CX
	ADDQ  CX, (SI)
	RET
