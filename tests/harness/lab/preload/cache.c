// SPDX-License-Identifier: Apache-2.0

/*
 * The guests' half of a disk's write cache; cache.go has the other half. User Mode
 * Linux and QEMU find these functions before those of the C library.
 *
 * A disk with a cache has an undo log: a file with the disk's name and ".undo". A
 * write first appends the old contents of its sectors to the log, and a flush
 * empties the log. There is no lock, because a guest can be paused or killed at any
 * moment. A flush can therefore drop the records of a write that is still in
 * progress. That write is then durable, as it may be on a real disk.
 *
 * Includes nothing, so that a compiler without headers builds it.
 */

struct iovec {
	void *base;
	unsigned long length;
};

enum {
	SYS_write = 1, SYS_open = 2, SYS_close = 3, SYS_lseek = 8, SYS_pread = 17, SYS_pwrite = 18,
	SYS_getpid = 39, SYS_fdatasync = 75, SYS_ftruncate = 77, SYS_readlink = 89, SYS_pwritev = 296,
	SYS_process_vm_readv = 310,
	WRITE_ONLY = 01, APPEND = 02000, CLOSE_ON_EXEC = 02000000, SEEK_END = 2,
	SECTOR = 512, PAGE = 4096,
	MAX_LOG = 256 << 20,	/* for guests that never flush */
};

/* A record never crosses a page of the log, so SIGKILL cannot leave a part of one. */
struct record {
	long offset;
	char unused[SECTOR - sizeof(long)];
	char old[SECTOR];
};

extern long syscall(long number, ...);
extern void abort(void);
extern void *memcpy(void *to, const void *from, unsigned long n);

/* open_log returns a negative number if the file is not a disk with a cache. */
static long open_log(long fd)
{
	char link[32], path[512];
	char *start = link + sizeof(link) - 1;
	long length;

	*start = 0;
	do
		*--start = '0' + fd % 10;
	while (fd /= 10);
	start -= sizeof("/proc/self/fd/") - 1;
	memcpy(start, "/proc/self/fd/", sizeof("/proc/self/fd/") - 1);
	length = syscall(SYS_readlink, start, path, sizeof(path) - sizeof(".undo"));
	if (length < 0)
		return -1;
	memcpy(path + length, ".undo", sizeof(".undo"));
	return syscall(SYS_open, path, (long)(WRITE_ONLY | APPEND | CLOSE_ON_EXEC));
}

static void save_sectors(long log, long fd, long offset, long length)
{
	struct record r = { 0 };

	if (syscall(SYS_lseek, log, 0L, (long)SEEK_END) > MAX_LOG)
		syscall(SYS_ftruncate, log, 0L);
	for (r.offset = offset; r.offset < offset + length; r.offset += SECTOR)
		if (syscall(SYS_pread, fd, r.old, (long)SECTOR, r.offset) != SECTOR ||
		    syscall(SYS_write, log, &r, sizeof(r)) != sizeof(r))
			abort(); /* a disk that silently keeps everything would pass every test */
}

static void before_write(long fd, long offset, long length)
{
	long log = open_log(fd);

	if (log >= 0) {
		save_sectors(log, fd, offset, length);
		syscall(SYS_close, log);
	}
}

static void flush(long fd)
{
	long log = open_log(fd);

	if (log >= 0) {
		if (syscall(SYS_ftruncate, log, 0L) < 0)
			abort();
		syscall(SYS_close, log);
	}
}

long pwrite64(int fd, const void *data, unsigned long length, long offset)
{
	before_write(fd, offset, length);
	return syscall(SYS_pwrite, (long)fd, data, length, offset);
}

long pwritev64(int fd, const struct iovec *parts, int count, long offset)
{
	long length = 0;

	for (int i = 0; i < count; i++)
		length += parts[i].length;
	before_write(fd, offset, length);
	return syscall(SYS_pwritev, (long)fd, parts, (long)count, offset, 0L);
}

/* QEMU calls this for a guest's flush. */
int fdatasync(int fd)
{
	flush(fd);
	return syscall(SYS_fdatasync, (long)fd);
}

/* The start of io_thread_req in arch/um/drivers/ubd_kern.c. TestWriteCache fails if that changes. */
struct request {
	long unused;
	int fd;
	int unused_too[7];
	int sector_size, error, segments;
};

/*
 * User Mode Linux completes a guest's flush without calling fdatasync: its disk thread
 * works once for each segment of a request, and a flush has none. Seen with 7.2. So the
 * flush is recognized on its way to that thread, which gets the address of each
 * request through a socket. Other data of that size need not be a valid address.
 */
static void flush_if_requested(void *address)
{
	struct request r;
	struct iovec to = { &r, sizeof(r) }, from = { address, sizeof(r) };

	if ((unsigned long)address >= PAGE &&
	    syscall(SYS_process_vm_readv, syscall(SYS_getpid), &to, 1L, &from, 1L, 0L) == sizeof(r) &&
	    r.sector_size == SECTOR && r.segments == 0 && r.fd >= 0)
		flush(r.fd);
}

long write(int fd, const void *data, unsigned long length)
{
	if (length == sizeof(void *))
		flush_if_requested(*(void **)data);
	return syscall(SYS_write, (long)fd, data, length);
}
