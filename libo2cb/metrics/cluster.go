// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
)

// Status adds the metrics of a status.
func (t *Text) Status(s libo2cb.Status) {
	t.Gauge("o2cb_online", "Whether a cluster is online on this node.")(truth(s.Online))
	if s.Cluster != nil {
		t.cluster(s.Cluster)
	}
	t.Gauge("o2cb_mounted_volumes", "OCFS2 volumes that are mounted on this node.")(float64(len(s.Mounts)))
	t.volumes(s.Volumes)
	holders := t.Gauge("o2cb_lock_domain_holders", "Processes of this node that are seen to hold a lock of the domain.")
	for _, d := range s.Domains {
		if d.Name != peers.DomainName { // which is the tools' own
			holders(float64(len(d.Holders)), "domain", d.Name)
		}
	}
	t.Gauge("o2cb_interrupted", "Whether an operation was cut short: o2cb_ctl apply completes it.")(truth(s.Interrupted != nil))
	t.Gauge("o2cb_kernel_faults", "Faults of the running kernel that can hang or reset this cluster.")(float64(len(s.KernelFaults)))
	t.fencing(s.Fencing)
}

func (t *Text) cluster(c *libo2cb.ClusterStatus) {
	t.Gauge("o2cb_cluster_info", "The cluster in the kernel.")(1, "cluster", c.Name, "heartbeat", string(c.HeartbeatMode))
	t.Gauge("o2cb_dead_time_seconds", "Silence after which a node is dead, and resets itself.")(float64(c.Timing.DeadTimeS))
	t.Gauge("o2cb_unsaved_values", "Values that were set by hand, and that the next start forgets.")(float64(len(c.Unsaved)))
	t.nodes("o2cb_node_live", "Whether the node writes its heartbeat.", c.Nodes, func(n libo2cb.NodeStatus) *bool { return n.Live })
	t.nodes("o2cb_node_connected", "Whether this node is connected to the node.", c.Nodes, func(n libo2cb.NodeStatus) *bool { return n.Connected })
	t.regions(c.Regions)
}

func (t *Text) volumes(all []libo2cb.VolumeStatus) {
	add := t.Gauge("o2cb_volume_state", "The state of a volume that is mounted, or that fstab asks for: 1 for its state, 0 for the others.")
	for _, v := range all {
		for _, state := range []libo2cb.VolumeState{
			libo2cb.VolumeOK, libo2cb.VolumeNotMounted, libo2cb.VolumeMountedReadOnly, libo2cb.VolumeReadOnly, libo2cb.VolumeFailed,
		} {
			add(truth(v.State == state), "mountpoint", v.Target, "state", string(state))
		}
	}
	add = t.Gauge("o2cb_volume_unflushed", "Whether the volume is mounted without barrier=1 on a disk with a write cache.")
	for _, v := range all {
		add(truth(v.Unflushed), "mountpoint", v.Target)
	}
	add = t.Gauge("o2cb_volume_disk_too_small", "Whether the volume is larger than its disk is on this node.")
	for _, v := range all {
		if v.Bytes > 0 {
			add(truth(v.DiskBytes < v.Bytes), "mountpoint", v.Target)
		}
	}
}

// nodes writes what is known of each node.
func (t *Text) nodes(name, help string, all []libo2cb.NodeStatus, fact func(libo2cb.NodeStatus) *bool) {
	add := t.Gauge(name, help)
	for _, n := range all {
		if is := fact(n); is != nil {
			add(truth(*is), "node", n.Name)
		}
	}
}

// regions writes each metric of all heartbeats, as the format wants it.
func (t *Text) regions(all []libo2cb.RegionStatus) {
	age := t.Gauge("o2cb_heartbeat_age_seconds", "Time since this node last wrote its heartbeat to the disk.")
	for _, r := range all {
		if r.AgeMS != nil {
			age(float64(*r.AgeMS)/1000, "region", r.Name, "device", r.Device)
		}
	}
	beating := t.Gauge("o2cb_heartbeat_nodes", "Nodes that write their heartbeat to the disk.")
	for _, r := range all {
		if r.Beating != nil {
			beating(float64(len(r.Beating)), "region", r.Name, "device", r.Device)
		}
	}
	danger := t.Gauge("o2cb_heartbeat_danger", "Whether the disk does not answer, or strangers write to it.")
	for _, r := range all {
		danger(truth(r.Problem != ""), "region", r.Name, "device", r.Device)
	}
}
