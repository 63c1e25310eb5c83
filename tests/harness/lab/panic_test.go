// SPDX-License-Identifier: Apache-2.0

package lab

import "testing"

func TestLastPanic(t *testing.T) {
	const (
		panicked = "Kernel panic - not syncing: "
		fault    = "Kernel mode fault at addr 0x0, ip 0x60042c51"
		bug      = "BUG: failure at fs/ocfs2/dlm/dlmast.c:462/dlm_send_proxy_ast_msg()!"
		inKernel = "\r\nCall Trace:\n [<601e220d>] cp_new_stat+0x150/0x166\n"
		inModule = "\nCall Trace:\n [<72a1c20d>] user_ast+0x150/0x166 [ocfs2_dlmfs]\n"
	)
	for _, c := range []struct {
		console, reason string
		core            bool
	}{
		{"reboot: Restarting system\n", "", false},
		{panicked + fault + inKernel, fault, true},
		{panicked + fault + inModule, fault, false},
		{bug + "\r\n" + panicked + "BUG!" + inModule, bug, false},
		{"WARNING:" + inModule + panicked + fault + inKernel, fault, false},
		{panicked + "sysrq triggered crash" + inKernel, "sysrq triggered crash", false},
		{panicked + "Attempted to kill init! exitcode=0x200" + inKernel, "Attempted to kill init! exitcode=0x200", false},
		{panicked + "System is deadlocked on memory" + inKernel, "System is deadlocked on memory", false},
	} {
		if reason, core := lastPanic(c.console); reason != c.reason || core != c.core {
			t.Errorf("%q: got %q, %v; want %q, %v", c.console, reason, core, c.reason, c.core)
		}
	}
}
