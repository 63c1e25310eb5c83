// SPDX-License-Identifier: Apache-2.0

/*
 * User Mode Linux before 6.13 keeps 2,696 bytes of a process's vector registers.
 * It may read so few with PTRACE_GETREGSET, but the host takes them back only
 * whole: on a processor with AMX they are 11,008 bytes, PTRACE_SETREGSET says
 * EFAULT, and the guest dies in its first process. This ptrace, which the kernel
 * finds before the C library's, hands over what is missing as zeros: registers
 * that the header says are not in use, and of which no guest makes use.
 *
 * It also saves time. User Mode Linux hands the registers back after each system
 * call and each page fault of the guest, mostly as they are, and the host maps memory
 * each time to take them: a fifth of all that a guest costs. What is there already is
 * therefore not set.
 *
 * xstateregs_set in arch/x86/kernel/fpu/regset.c, put_fp_registers in
 * arch/um/os-Linux/registers.c. Seen with 6.1 on a host with 6.18.
 *
 * Includes nothing, so that a compiler without headers builds it.
 */

struct iovec {
	void *base;
	unsigned long length;
};

enum {
	SYS_ptrace = 101,
	PEEKTEXT = 1, PEEKUSER = 3,	/* the C library returns what these read */
	GETREGSET = 0x4204, SETREGSET = 0x4205,
	NT_X86_XSTATE = 0x202,
};

extern long syscall(long number, ...);
extern int *__errno_location(void);
extern int memcmp(const void *a, const void *b, unsigned long n);
extern void *memcpy(void *to, const void *from, unsigned long n);

static unsigned char whole[1 << 16], now[1 << 16];
static unsigned long length;	/* of the registers on this host, 0 until asked */

/* is_set reports whether the process has these registers already. */
static int is_set(long pid, const struct iovec *wanted)
{
	struct iovec there = { now, sizeof(now) };

	if (wanted->length < there.length)
		there.length = wanted->length;
	return syscall(SYS_ptrace, (long)GETREGSET, pid, (long)NT_X86_XSTATE, &there) == 0 &&
		memcmp(now, wanted->base, there.length) == 0;
}

static long set_xstate(long pid, const struct iovec *part)
{
	struct iovec all = { whole, sizeof(whole) };

	if (is_set(pid, part))
		return 0;
	if (length == 0) {
		if (syscall(SYS_ptrace, (long)GETREGSET, pid, (long)NT_X86_XSTATE, &all) < 0)
			return -1;
		length = all.length;
		for (unsigned long i = 0; i < length; i++)
			whole[i] = 0;
	}
	if (part->length >= length)
		return syscall(SYS_ptrace, (long)SETREGSET, pid, (long)NT_X86_XSTATE, part);
	memcpy(whole, part->base, part->length);
	all.length = length;
	return syscall(SYS_ptrace, (long)SETREGSET, pid, (long)NT_X86_XSTATE, &all);
}

long ptrace(int request, int pid, void *addr, void *data)
{
	long word;

	if (request == SETREGSET && (long)addr == NT_X86_XSTATE)
		return set_xstate(pid, data);
	if (request < PEEKTEXT || request > PEEKUSER)
		return syscall(SYS_ptrace, (long)request, (long)pid, addr, data);
	if (syscall(SYS_ptrace, (long)request, (long)pid, addr, &word) < 0)
		return -1;
	*__errno_location() = 0;
	return word;
}

extern char *getenv(const char *name);
extern int __clock_gettime(int clock, void *t); /* the C library's, which needs no system call */

struct timespec {
	long seconds, nanoseconds;
};

enum {
	SYS_open = 2, SYS_mmap = 9,
	MONOTONIC = 1, READ_ONLY = 0, PROT_READ = 1, MAP_SHARED = 1,
};

/*
 * The kernel's clock, which stands still while the guest is frozen. The file that
 * O2CB_LAB_CLOCK names has the nanoseconds to subtract. See Node.Freeze.
 */
int clock_gettime(int clock, struct timespec *t)
{
	static volatile long none, *missed;
	long before, ns;

	if (clock != MONOTONIC)
		return __clock_gettime(clock, t);
	if (!missed) {
		char *file = getenv("O2CB_LAB_CLOCK");
		long fd = file ? syscall(SYS_open, file, (long)READ_ONLY) : -1;

		missed = fd < 0 ? &none : (long *)syscall(SYS_mmap, 0L, 8L, (long)PROT_READ, (long)MAP_SHARED, fd, 0L);
	}
	do { /* again, if the guest was frozen between the two reads */
		before = *missed;
		__clock_gettime(MONOTONIC, t);
	} while (before != *missed);
	ns = t->seconds * 1000000000L + t->nanoseconds - before;
	t->seconds = ns / 1000000000L;
	t->nanoseconds = ns % 1000000000L;
	return 0;
}
