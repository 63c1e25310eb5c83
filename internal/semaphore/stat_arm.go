// SPDX-License-Identifier: Apache-2.0

package semaphore

// stat is IPC_STAT, with IPC_64: the semctl(2) of this machine is the old one.
const stat = 2 | 0x100

// setStat is IPC_SET, with IPC_64.
const setStat = 1 | 0x100
