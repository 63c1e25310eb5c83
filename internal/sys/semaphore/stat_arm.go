// SPDX-License-Identifier: Apache-2.0

package semaphore

// stat is IPC_STAT with IPC_64. Without that flag, semctl(2) on this architecture uses the old layout of its
// structure.
const stat = 2 | 0x100

// setStat is IPC_SET, with IPC_64.
const setStat = 1 | 0x100
