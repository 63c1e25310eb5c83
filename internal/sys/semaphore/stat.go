// SPDX-License-Identifier: Apache-2.0

//go:build !arm

package semaphore

// stat is IPC_STAT. include/uapi/linux/ipc.h.
const stat = 2

// setStat is IPC_SET.
const setStat = 1
