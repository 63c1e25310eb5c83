// SPDX-License-Identifier: Apache-2.0

/*
 * Guests that share a processor take turns of some milliseconds.
 *
 * For each system call and page fault of a guest, the host switches between the guest's kernel and its program.
 * The host's scheduler uses these switches to run other guests, so that each finds the caches cold. With four busy
 * guests on a processor, the same work then takes up to twice the processor time.
 *
 * A guest that has been idle takes the turn at once. A guest that has lost the turn waits until the other one is idle,
 * or for at most 20 ms, and then takes it back. So a frozen or killed guest blocks no other, and a race costs only time.
 *
 * wait_stub_done_seccomp and userspace in arch/um/os-Linux/skas/process.c, os_idle_sleep in arch/um/os-Linux/time.c.
 * Includes nothing, so that a compiler without headers builds it.
 */

extern int *__errno_location(void);
extern char *getenv(const char *name);
extern int sched_getcpu(void);
extern int __clock_gettime(int clock, void *t);

enum {
	SYS_open = 2, SYS_close = 3, SYS_mmap = 9, SYS_getpid = 39, SYS_ftruncate = 77,
	SYS_ptrace = 101, SYS_rt_sigsuspend = 130, SYS_futex = 202,
	FUTEX_WAKE = 1, FUTEX_WAIT_BITSET = 9, PTRACE_SYSEMU = 31, EINTR = 4,
	MONOTONIC = 1, CREATE_READ_WRITE = 0102, PROT_READ_WRITE = 3, MAP_SHARED = 1,
	SLOTS = 4096, MIN_WAIT = 10000000, SECOND = 1000000000,
};

/* The file that O2CB_LAB_TURNS names. All guests of a user share it. */
static volatile struct {
	long waited[SLOTS]; /* nanoseconds, by process ID. guest/balance.go reads them. */
	struct { int owner, contended; char rest_of_cache_line[56]; } processors[SLOTS];
} *turns;

static int self, processor, was_idle;

long host_syscall(long number, long a, long b, long c, long d, long e, long f);
__asm__(".text; host_syscall: mov %rdi, %rax; mov %rsi, %rdi; mov %rdx, %rsi; mov %rcx, %rdx;"
	"mov %r8, %r10; mov %r9, %r8; mov 8(%rsp), %r9; syscall; ret");

static long now(void)
{
	long t[2];

	__clock_gettime(MONOTONIC, t);
	return t[0] * SECOND + t[1];
}

/* Without the file, the guest takes no turns. */
static void map_turns(void)
{
	long fd = host_syscall(SYS_open, (long)getenv("O2CB_LAB_TURNS"), CREATE_READ_WRITE, 0600, 0, 0, 0);

	self = host_syscall(SYS_getpid, 0, 0, 0, 0, 0, 0);
	if (host_syscall(SYS_ftruncate, fd, sizeof(*turns), 0, 0, 0, 0) == 0) {
		long address = host_syscall(SYS_mmap, 0, sizeof(*turns), PROT_READ_WRITE, MAP_SHARED, fd, 0);

		turns = address < 0 ? 0 : (void *)address;
	}
	host_syscall(SYS_close, fd, 0, 0, 0, 0, 0);
}

static void await_turn(volatile int *owner)
{
	long began = now();
	long end = began + MIN_WAIT + began % 1000 * (MIN_WAIT / 1000); /* random, so that the guests get equal shares */
	long deadline[2] = { end / SECOND, end % SECOND };
	int other;

	turns->processors[processor].contended = 1;
	while ((other = *owner) && host_syscall(SYS_futex, (long)owner, FUTEX_WAIT_BITSET, other, (long)deadline, 0, -1) == -EINTR)
		;
	turns->waited[self % SLOTS] += now() - began;
}

static void take_turn(void)
{
	volatile int *owner;

	if (!self)
		map_turns();
	if (!turns)
		return;
	processor = (unsigned)sched_getcpu() % SLOTS;
	owner = &turns->processors[processor].owner;
	if (*owner && *owner != self && !was_idle)
		await_turn(owner);
	*owner = self;
	was_idle = 0;
}

static void end_turn(void)
{
	was_idle = 1;
	if (!turns || turns->processors[processor].owner != self)
		return;
	turns->processors[processor].owner = 0;
	if (turns->processors[processor].contended) {
		turns->processors[processor].contended = 0;
		if (host_syscall(SYS_futex, (long)&turns->processors[processor].owner, FUTEX_WAKE, 1, 0, 0, 0) > 0)
			turns->processors[processor].contended = 1;
	}
}

long syscall(long number, long a, long b, long c, long d, long e, long f)
{
	long result;

	/* These calls resume a program of the guest. */
	if (number == SYS_futex && (int)b == FUTEX_WAKE || number == SYS_ptrace && a == PTRACE_SYSEMU)
		take_turn();
	result = host_syscall(number, a, b, c, d, e, f);
	if (result >= 0 || result < -4095)
		return result;
	*__errno_location() = -result;
	return -1;
}

int sigsuspend(const void *mask)
{
	end_turn();
	return syscall(SYS_rt_sigsuspend, (long)mask, 8, 0, 0, 0, 0);
}
