// SPDX-License-Identifier: Apache-2.0

// Package metrics writes the state of an O2CB cluster on this node in the text format of
// Prometheus:
//
//	status, err := libo2cb.New(libo2cb.Options{}).Status(ctx)
//	…
//	var text metrics.Text
//	text.Status(status)
//	_, err = text.WriteTo(os.Stdout)
//
// A value that is not known, because it needs root or a newer kernel, is left out. It is never
// written as 0.
//
// For the locks of your own program, use package dlmmetrics with the registry of that program.
package metrics

import (
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// ContentType is the HTTP content type of the text: version 0.0.4 of Prometheus's format.
const ContentType = "text/plain; version=0.0.4; charset=utf-8"

// Text accumulates metrics in the text format. The zero value is empty.
type Text struct{ text strings.Builder }

// WriteTo writes the text.
func (t *Text) WriteTo(out io.Writer) (int64, error) {
	n, err := io.WriteString(out, t.text.String())
	return int64(n), err
}

// Gauge begins a metric, and returns a function that adds a sample to it. The labels alternate
// between names and values. Add all samples before the next call of Gauge. A metric without samples
// is omitted.
func (t *Text) Gauge(name, help string) func(value float64, labels ...string) {
	return t.metric("gauge", name, help)
}

// metric is like Gauge for any kind of metric, such as "counter".
func (t *Text) metric(kind, name, help string) func(value float64, labels ...string) {
	head := "# HELP " + name + " " + help + "\n# TYPE " + name + " " + kind + "\n"
	return func(value float64, labels ...string) {
		t.text.WriteString(head) // only before the first sample
		head = ""
		t.text.WriteString(name)
		// Write {a="1",b="2"}, or nothing if there are no labels.
		before, after := "{", ""
		for i := 0; i < len(labels); i += 2 {
			t.text.WriteString(before + labels[i] + `="` + escape(labels[i+1]) + `"`)
			before, after = ",", "}"
		}
		t.text.WriteString(after)
		t.text.WriteString(" " + strconv.FormatFloat(value, 'g', -1, 64) + "\n")
	}
}

// escape escapes a label value, and replaces invalid UTF-8.
func escape(value string) string {
	return escapes.Replace(strings.ToValidUTF8(value, "\uFFFD"))
}

var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// boolValue returns 1 for true and 0 for false.
func boolValue(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// Status adds the metrics of a status.
func (t *Text) Status(s libo2cb.Status) {
	t.Gauge("o2cb_online", "Whether a cluster is online on this node.")(boolValue(s.Online))
	if s.Cluster != nil {
		t.cluster(s.Cluster)
	}
	t.Gauge("o2cb_mounted_volumes", "OCFS2 volumes that are mounted on this node.")(float64(len(s.Mounts)))
	t.volumes(s.Volumes)
	holders := t.Gauge("o2cb_lock_domain_holders", "Processes of this node that are seen to hold a lock of the domain.")
	for _, d := range s.Domains {
		if d.Name != peers.DomainName { // that domain is internal to o2cb_ctl
			holders(float64(len(d.Holders)), "domain", d.Name)
		}
	}
	t.Gauge("o2cb_interrupted", "Whether an operation was cut short: o2cb_ctl apply completes it.")(boolValue(s.Interrupted != nil))
	t.Gauge("o2cb_kernel_faults", "Faults of the running kernel that can hang or reset this cluster.")(float64(len(s.KernelFaults)))
	t.fencing(s.Fencing)
}

func (t *Text) cluster(c *libo2cb.ClusterStatus) {
	t.Gauge("o2cb_cluster_info", "The cluster in the kernel.")(1,
		"cluster", c.Name, "heartbeat", string(c.HeartbeatMode))
	t.Gauge("o2cb_dead_time_seconds", "Silence after which a node is dead, and resets itself.")(float64(c.Timing.DeadTimeS))
	t.Gauge("o2cb_unsaved_values", "Values that were set by hand, and that the next start forgets.")(float64(len(c.Unsaved)))
	t.nodes("o2cb_node_live", "Whether the node writes its heartbeat.", c.Nodes, func(n libo2cb.NodeStatus) *bool {
		return n.Live
	})
	t.nodes("o2cb_node_connected", "Whether this node is connected to the node.",
		c.Nodes, func(n libo2cb.NodeStatus) *bool { return n.Connected })
	t.regions(c.Regions)
}

func (t *Text) volumes(all []libo2cb.VolumeStatus) {
	add := t.Gauge("o2cb_volume_state",
		"The state of a volume that is mounted, or that fstab asks for: 1 for its state, 0 for the others.")
	for _, v := range all {
		for _, state := range []libo2cb.VolumeState{
			libo2cb.VolumeOK, libo2cb.VolumeNotMounted, libo2cb.VolumeMountedReadOnly, libo2cb.VolumeReadOnly, libo2cb.VolumeFailed,
		} {
			add(boolValue(v.State == state), "mountpoint", v.Target, "state", string(state))
		}
	}
	add = t.Gauge("o2cb_volume_unflushed",
		"Whether the volume is mounted without barrier=1 on a disk with a write cache.")
	for _, v := range all {
		add(boolValue(v.Unflushed), "mountpoint", v.Target)
	}
	add = t.Gauge("o2cb_volume_disk_too_small", "Whether the volume is larger than its disk is on this node.")
	for _, v := range all {
		if v.Bytes > 0 {
			add(boolValue(v.DiskBytes < v.Bytes), "mountpoint", v.Target)
		}
	}
}

// nodes adds a gauge with a sample for each node whose fact is known.
func (t *Text) nodes(name, help string, all []libo2cb.NodeStatus, fact func(libo2cb.NodeStatus) *bool) {
	add := t.Gauge(name, help)
	for _, n := range all {
		if is := fact(n); is != nil {
			add(boolValue(*is), "node", n.Name)
		}
	}
}

// regions adds the metrics of the heartbeat regions. The format requires the samples of a metric to be adjacent.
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
	danger := t.Gauge("o2cb_heartbeat_danger",
		"Whether the disk does not answer, or unknown nodes write heartbeats to it.")
	for _, r := range all {
		danger(boolValue(r.Problem != ""), "region", r.Name, "device", r.Device)
	}
}

func (t *Text) fencing(f fence.Report) {
	t.Gauge("o2cb_fence_service_up", "Whether the service o2cb-fence runs.")(boolValue(f.Running))
	t.Gauge("o2cb_storage_fencing_enabled", "Whether O2CB_STORAGE_FENCING is true.")(boolValue(f.StorageFencing))
	if !f.Running { // only the service knows the rest
		return
	}
	t.Gauge("o2cb_declared_dead", "Whether this node still runs although the cluster has declared it dead.")(boolValue(f.DeclaredDead != ""))
	states := t.Gauge("o2cb_fence_disk_state",
		"The state of storage fencing on the disk: 1 for its state, 0 for the others.")
	for _, d := range f.Disks {
		for _, state := range []fence.State{fence.Protected, fence.Waiting, fence.Lost, fence.Off, fence.Unsupported, fence.Failed} {
			states(boolValue(d.State == state), "disk", d.Name, "state", string(state))
		}
	}
	problem := t.Gauge("o2cb_fence_disk_problem",
		"Whether storage fencing has failed on the disk, or on one of its paths.")
	for _, d := range f.Disks {
		degraded := d.State == fence.Protected && d.Problem != ""
		problem(boolValue(d.State == fence.Failed || degraded), "disk", d.Name)
	}
	losses := t.metric("counter", "o2cb_fence_reservation_losses_total", "How often the disk has lost its reservation.")
	for _, d := range f.Disks {
		losses(float64(d.Losses), "disk", d.Name)
	}
	if w := f.Watchdog; w != nil {
		t.Gauge("o2cb_watchdog_fencing_problem", "Whether watchdog fencing is on, but does not cover this node or another one.")(
			boolValue(w.Problem != nil || slices.ContainsFunc(w.Promises, func(p fence.Promise) bool { return p.Problem != nil })))
	}
	t.fenceDevices(f)
}

// fenceDevices adds nothing for a cluster that has no fence device and no fenced node.
func (t *Text) fenceDevices(f fence.Report) {
	if len(f.Devices) > 0 {
		states := t.Gauge("o2cb_fence_device_state",
			"The state of the device that switches the node off: 1 for its state, 0 for the others.")
		for _, d := range f.Devices {
			for _, state := range []fence.DeviceState{fence.DeviceReady, fence.DeviceUnchecked, fence.DeviceFailed} {
				states(boolValue(d.State == state), "node", d.Node, "state", string(state))
			}
		}
		// The words never and dry-run yield 0.
		seconds, _ := strconv.Atoi(f.FenceAfter)
		t.Gauge("o2cb_fence_after_seconds",
			"The silence after which this node switches another one off, or 0 if it does not.")(float64(seconds))
		t.Gauge("o2cb_fence_dry_run", "Whether O2CB_FENCE_AFTER is dry-run.")(boolValue(f.FenceAfter == settings.DryRun))
	}
	if len(f.Fenced) > 0 {
		fenced := t.Gauge("o2cb_node_fenced_timestamp_seconds",
			"When the node was fenced, until it writes a heartbeat again.")
		for _, e := range f.Fenced {
			fenced(float64(e.Time.Unix()), "node", e.Node, "by", e.By, "cause", e.Cause)
		}
	}
	if len(f.Suspects) > 0 {
		suspected := t.Gauge("o2cb_node_suspected",
			"1 while the node writes no heartbeat, answers no ping, and has not been switched off.")
		for _, node := range f.Suspects {
			suspected(1, "node", node)
		}
	}
}
