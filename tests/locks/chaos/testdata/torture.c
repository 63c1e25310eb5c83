/* SPDX-License-Identifier: Apache-2.0 */

/*
 * torture DOMAIN LOCK TIMES PROGRAMS: takes the lock exclusively so many times
 * through the C project's library, and adds one to the number in its value
 * block each time. It must be the number of turns that everybody has had, so
 * that their sum is known. After each ROUND turns it waits until all PROGRAMS
 * have had as many. It prints "done" and leaves the domain when /tmp/leave is there.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <o2dlm/o2dlm.h>

#define ROUND 100

static void must(errcode_t failed, const char *what)
{
	if (failed) {
		fprintf(stderr, "%s: %s\n", what, error_message(failed));
		exit(1);
	}
}

int main(int argc, char **argv)
{
	struct o2dlm_ctxt *domain;
	uint64_t own = 0, times, programs;

	if (argc != 5)
		return 2;
	times = atol(argv[3]);
	programs = atol(argv[4]);
	initialize_o2dl_error_table();
	must(o2dlm_initialize("/dlm", argv[1], &domain), "initialize");
	while (own < times) {
		uint64_t turns = 0;
		unsigned int size = 0;

		must(o2dlm_lock(domain, argv[2], 0, O2DLM_LEVEL_EXMODE), "lock");
		must(o2dlm_read_lvb(domain, argv[2], (char *)&turns, sizeof turns, &size), "read");
		if (turns < own / ROUND * ROUND * programs) {
			must(o2dlm_unlock(domain, argv[2]), "unlock");
			usleep(1000);
			continue;
		}
		own++;
		turns++;
		must(o2dlm_write_lvb(domain, argv[2], (char *)&turns, sizeof turns, &size), "write");
		must(o2dlm_unlock(domain, argv[2]), "unlock");
		printf("%llu\n", (unsigned long long)turns);
	}
	puts("done");
	fflush(stdout);
	while (access("/tmp/leave", F_OK))
		usleep(100000);
	must(o2dlm_destroy(domain), "destroy");
	return 0;
}
