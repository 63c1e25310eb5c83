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
 * All processes of a guest are pinned to one processor, so the host cannot balance the load. Instead, a waiting guest
 * moves to a processor that has no busy guest.
 *
 * wait_stub_done_seccomp and userspace in arch/um/os-Linux/skas/process.c, os_idle_sleep in arch/um/os-Linux/time.c.
 * Includes nothing, so that a compiler without headers builds it.
 */

extern int *__errno_location(void);
extern char *getenv(const char *name);
extern int sched_getcpu(void);
extern int __clock_gettime(int clock, void *t);

enum {
	SYS_read = 0, SYS_open = 2, SYS_close = 3, SYS_poll = 7, SYS_mmap = 9, SYS_getpid = 39, SYS_ftruncate = 77,
	SYS_ptrace = 101, SYS_rt_sigsuspend = 130, SYS_gettid = 186, SYS_futex = 202, SYS_sched_setaffinity = 203,
	FUTEX_WAIT = 0, FUTEX_WAKE = 1, PTRACE_SYSEMU = 31,
	MONOTONIC = 1, CREATE_READ_WRITE = 0102, PROT_READ_WRITE = 3, MAP_SHARED = 1,
	SLOTS = 1024, POLL_TIME = 2500000, MIN_WAIT = 10000000, SECOND = 1000000000,
};

/* The file that O2CB_LAB_TURNS names. All guests of a user share it. */
static volatile struct {
	int count; /* of the entries in use */
	struct { int owner, contended, has_seat; char rest_of_cache_line[52]; } processors[SLOTS];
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

/* move_to pins the kernel and its children, which run the guest's programs. It reports whether it did. */
static int move_to(int target)
{
	static char children[1 << 16]; /* process IDs, each followed by a space */
	unsigned char mask[SLOTS / 8];
	long fd = host_syscall(SYS_open, (long)"/proc/thread-self/children", 0, 0, 0, 0, 0), size, pid = 0;

	if (fd < 0)
		return 0;
	for (int i = 0; i < sizeof(mask); i++)
		mask[i] = i == target / 8 ? 1 << target % 8 : 0;
	turns->processors[target].owner = self;
	while ((size = host_syscall(SYS_read, fd, (long)children, sizeof(children), 0, 0, 0)) > 0) {
		for (int i = 0; i < size; i++) {
			if (children[i] != ' ') {
				pid = 10 * pid + children[i] - '0';
				continue;
			}
			host_syscall(SYS_sched_setaffinity, pid, sizeof(mask), (long)mask, 0, 0, 0);
			pid = 0;
		}
	}
	host_syscall(SYS_close, fd, 0, 0, 0, 0, 0);
	host_syscall(SYS_sched_setaffinity, 0, sizeof(mask), (long)mask, 0, 0, 0);
	processor = target;
	return 1;
}

static int move_to_idle_processor(void)
{
	for (int i = 0; i < turns->count; i++)
		if (turns->processors[i].has_seat && !turns->processors[i].owner)
			return move_to(i);
	return 0;
}

static void await_turn(void)
{
	volatile int *owner = &turns->processors[processor].owner;
	long began = now();
	long end = began + MIN_WAIT + began % 1000 * (MIN_WAIT / 1000); /* random, so that the guests get equal shares */
	long timeout[2] = { 0, POLL_TIME };
	int other;

	while ((other = *owner)) {
		turns->processors[processor].contended = 1;
		host_syscall(SYS_futex, (long)owner, FUTEX_WAIT, other, (long)timeout, 0, 0);
		if (!*owner || move_to_idle_processor() || now() > end - POLL_TIME)
			return;
	}
}

static void take_turn(void)
{
	if (!self)
		map_turns();
	if (!turns)
		return;
	processor = (unsigned)sched_getcpu() % SLOTS;
	if (turns->processors[processor].owner != self) {
		turns->processors[processor].has_seat = 1;
		if (turns->count <= processor)
			turns->count = processor + 1;
		if (!was_idle)
			await_turn();
		turns->processors[processor].owner = self;
	}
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

/* An idle kernel calls poll in Linux 7.2, and sigsuspend in 6.1. Its helper threads call poll too. */
int poll(void *fds, unsigned long count, int timeout)
{
	if (timeout < 0 && host_syscall(SYS_gettid, 0, 0, 0, 0, 0, 0) == self)
		end_turn();
	return syscall(SYS_poll, (long)fds, count, timeout, 0, 0, 0);
}

int sigsuspend(const void *mask)
{
	end_turn();
	return syscall(SYS_rt_sigsuspend, (long)mask, 8, 0, 0, 0, 0);
}
