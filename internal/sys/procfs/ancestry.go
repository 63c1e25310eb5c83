// SPDX-License-Identifier: Apache-2.0

package procfs

// StartedByKernel reports whether a process descends from a thread of the kernel. That is true of a helper that the kernel
// runs and waits for, and of that helper's children. All other processes descend from init.
func (f FS) StartedByKernel(pid int) (bool, error) {
	for pid > 0 {
		s, err := ReadStat(f.Process(pid))
		if err != nil {
			return false, err
		}
		if s.kernel {
			return true, nil
		}
		pid = s.Parent
	}
	return false, nil
}
