// SPDX-License-Identifier: Apache-2.0

package dlmfs

import "golang.org/x/sys/unix"

// joinAttempts allows for several nodes that die in turn, but not for a connection that keeps breaking.
const joinAttempts = 5

// RetryJoin calls mkdir, which joins a domain, and repeats it if another node has died during the join.
//
// A join asks each live node, and a crashed node counts as live until it is declared dead. The kernel then fails the
// pending request with EHOSTDOWN, and cancels the whole join (dlm_try_to_join_domain in fs/ocfs2/dlm/dlmdomain.c).
// A retry needs no pause: the kernel first waits until it is connected to exactly the live nodes (o2cb_cluster_check).
func RetryJoin(mkdir func() error) (err error) {
	for range joinAttempts {
		if err = Retry(mkdir); err != unix.EHOSTDOWN {
			break
		}
	}
	return err
}
