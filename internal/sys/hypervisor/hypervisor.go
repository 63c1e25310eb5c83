// SPDX-License-Identifier: Apache-2.0

// Package hypervisor finds out whether this machine is a guest, which a hypervisor can pause and migrate.
package hypervisor

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// signs maps files of the kernel to the strings in them that indicate a virtual machine.
// Only x86 has a hypervisor flag in cpuinfo.
func signs() map[string][]string {
	return map[string][]string{
		"proc/cpuinfo":                  {" hypervisor", "User Mode Linux"},
		"proc/sysinfo":                  {"VM00 "}, // z/VM and KVM on s390
		"sys/hypervisor/type":           {"xen"},
		"sys/class/dmi/id/sys_vendor":   {"QEMU", "VMware", "Xen", "innotek", "Parallels", "Amazon EC2", "OpenStack", "KubeVirt"},
		"sys/class/dmi/id/product_name": {"KVM", "Virtual", "BHYVE", "Google Compute Engine", "Alibaba Cloud ECS"},
		deviceTree + "compatible":       {"dummy-virt", "qemu", "virtio"},
	}
}

const deviceTree = "sys/firmware/devicetree/base/"

// IsGuest reports whether the machine below root is a virtual one.
func IsGuest(root string) bool {
	has := func(file string, words ...string) bool {
		text, _ := os.ReadFile(filepath.Join(root, file)) // most machines lack most of the files
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(string(text), word) })
	}
	// Xen's control domain and the bare-metal machines of a cloud have the same signs as guests.
	if has("proc/xen/capabilities", "control_d") || has("sys/class/dmi/id/product_name", ".metal") {
		return false
	}
	for file, words := range signs() {
		if has(file, words...) {
			return true
		}
	}
	return slices.ContainsFunc([]string{"hypervisor", "ibm,partition-name"}, func(node string) bool {
		_, err := os.Stat(filepath.Join(root, deviceTree+node))
		return err == nil
	})
}
