// SPDX-License-Identifier: Apache-2.0

package failure

import (
	"context"
	"errors"
	"reflect"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/definition"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	file "github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
)

// codeRule gives one kind of error its code, such as E_USAGE, which programs read in the output of --json.
type codeRule struct {
	code    string
	of      string // the exported errors that it covers, each as package.Name; empty if none is a library's
	matches func(error) bool
	meaning string // the explanation in docs/schema/errors.md
}

// is returns the rule for an error variable, which matches with errors.Is.
func is(code, of string, target error, meaning string) codeRule {
	return codeRule{code, of, func(err error) bool { return errors.Is(err, target) }, meaning}
}

// as returns the rule for an error type, which matches with errors.As.
func as[T error](code, meaning string) codeRule {
	kind := reflect.TypeFor[T]()
	if kind.Kind() == reflect.Pointer {
		kind = kind.Elem()
	}
	name := kind.String()
	if pkg := kind.PkgPath(); pkg == "main" || strings.Contains(pkg, "/o2cb_ctl") {
		name = "" // the type belongs to o2cb_ctl, and not to a library
	}
	return codeRule{code, name, func(err error) bool { _, found := errors.AsType[T](err); return found }, meaning}
}

// codeFailed is the code of a failure that no rule knows.
const codeFailed = "E_FAILED"

// codes returns all rules. The first rule that matches an error decides. So the rules for causes come before those
// for the errors that wrap them, and the code is as specific as possible. Codes do not change between releases.
func codes() []codeRule {
	all := [][]codeRule{commandCodes(), clusterCodes(), configurationCodes(),
		heartbeatCodes(), lockCodes(), wrapperCodes(), systemCodes()}
	var rules []codeRule
	for _, group := range all {
		rules = append(rules, group...)
	}
	return rules
}

func commandCodes() []codeRule {
	return []codeRule{
		as[cli.UsageError]("E_USAGE", "the command line is wrong"),
		as[invalidAnswers]("E_INVALID_ANSWERS", "the answer file has errors, listed in findings"),
		as[invalidDefinition]("E_INVALID_DEFINITION", "the definition to import has errors, listed in findings"),
		as[*libo2cb.ClusterDiffersError]("E_CLUSTER_DIFFERS", "the configuration already has a different cluster with this name"),
		as[*libo2cb.TimingElsewhereError]("E_TIMING_ELSEWHERE", "write the timing of the definition to the settings file first"),
		is("E_UNKNOWN_FORMAT", "definition.ErrUnknownFormat", definition.ErrUnknownFormat, "the format is neither toml nor json"),
		is("E_NOT_TEXT", "definition.ErrNotText", definition.ErrNotText, "a name is not valid UTF-8, so it cannot be exported"),
	}
}

func clusterCodes() []codeRule {
	return []codeRule{
		as[*libo2cb.ObstacleError]("E_OBSTACLE", "something is in use that --force does not stop"),
		as[*libo2cb.StuckError]("E_STUCK", "a process waits in the kernel, where no signal reaches it"),
		as[*libo2cb.EvictError]("E_EVICT", "--force did not end all users"),
		as[*libo2cb.InUseError]("E_IN_USE", "the cluster has users: mounts, lock holders, regions"),
		as[*stack.InUseError]("E_STACK_IN_USE", "the cluster stack has users"),
		as[*stack.ActiveStackError]("E_OTHER_STACK", "another cluster stack is active"),
		is("E_STACK_NOT_LOADED", "stack.ErrNotMounted", stack.ErrNotMounted, "configfs is not mounted: load the stack"),
		as[*libo2cb.NeedsOfflineError]("E_NEEDS_OFFLINE", "the change needs the cluster offline"),
		is("E_NEEDS_OFFLINE", "plan.ErrNeedsOffline", plan.ErrNeedsOffline, "the change needs the cluster offline"),
		as[*plan.OtherClusterError]("E_OTHER_CLUSTER", "another cluster is online"),
		as[*plan.RegionsError]("E_REGIONS_RUN", "stop the running heartbeat regions first"),
		is("E_RIVAL", "plan.ErrRival", plan.ErrRival, "another program is changing this cluster"),
		is("E_STALE", "plan.ErrStale", plan.ErrStale, "the running cluster has changed since the plan was made"),
		is("E_NOT_REACHED", "plan.ErrNotReached", plan.ErrNotReached, "after the steps, the running cluster differs from the plan"),
		is("E_LOCKED", "libo2cb.ErrLocked operation.ErrLocked", libo2cb.ErrLocked, "another process is changing the cluster"),
		is("E_LOCKED", "startlock.ErrGoingOffline", startlock.ErrGoingOffline, "another process is changing the cluster"),
		is("E_NOTHING_TO_UNDO", "libo2cb.ErrNothingToUndo", libo2cb.ErrNothingToUndo, "there is no operation to undo"),
		as[*libo2cb.FailedSinceError]("E_FAILED_SINCE",
			"the last operation failed and changed nothing; undo --previous undoes the one before"),
		is("E_NOTE_UNREADABLE", "plan.ErrUnreadable", plan.ErrUnreadable,
			"the record of an operation cannot be read, so it cannot be undone"),
		is("E_DOMAINS_CHANGE", "libo2cb.ErrDomainsChange usage.ErrDomainsChange",
			libo2cb.ErrDomainsChange, "a lock domain is being joined or left: try again"),
		as[*libo2cb.UnknownDomainError]("E_UNKNOWN_DOMAIN", "this node has not joined the lock domain"),
		as[*libo2cb.NotOnlineError]("E_NOT_ONLINE", "the cluster is not online"),
		is("E_NOT_ONLINE", "libo2cb.ErrNoCluster", libo2cb.ErrNoCluster, "no cluster is online"),
		as[*libo2cb.LocalAddressError]("E_LOCAL_ADDRESS", "this host does not have the address of the local node"),
		is("E_NO_LOCAL_NODE", "cluster.ErrNoLocalNode", cluster.ErrNoLocalNode, "no node matches the host name"),
		is("E_TWO_LOCAL_NODES", "cluster.ErrTwoLocalNodes", cluster.ErrTwoLocalNodes, "several nodes match the host name"),
		as[*cluster.LocalNodeError]("E_NO_LOCAL_NODE", "the local node is not known"),
		is("E_HALF_STARTED", "configfs.ErrHalfStarted", configfs.ErrHalfStarted, "the start of a heartbeat region was interrupted"),
		is("E_IGNORED", "configfs.ErrIgnored", configfs.ErrIgnored, "the kernel accepted a value, but did not keep it"),
		is("E_PEERS_HANGING", "peers.ErrHanging", peers.ErrHanging,
			"an earlier question to the other nodes still hangs in the kernel"),
		is("E_PEERS_NO_ANSWER", "peers.ErrNoAnswer", peers.ErrNoAnswer, "the lock manager does not answer in time"),
		is("E_PEER_EMPTY", "peers.ErrEmpty", peers.ErrEmpty, "a node publishes nothing"),
		is("E_PEER_FOREIGN", "peers.ErrForeign", peers.ErrForeign, "a node publishes something other than a configuration"),
		is("E_PEER_VERSION", "peers.ErrVersion", peers.ErrVersion, "a node publishes in another version"),
		is("E_PEER_DAMAGED", "peers.ErrDamaged", peers.ErrDamaged, "what a node publishes is damaged"),
	}
}

func configurationCodes() []codeRule {
	return []codeRule{
		as[*conf.InvalidError]("E_INVALID_CONFIG", "the cluster configuration has errors, listed in findings"),
		as[*cluster.InvalidError]("E_INVALID_SETTINGS", "the settings file has errors, listed in findings"),
		as[*file.ChangeError]("E_SETTING", "the settings file cannot have this value"),
		as[*libo2cb.UnknownClusterError]("E_UNKNOWN_CLUSTER",
			"the configuration has no such cluster, or has several and you named none"),
		as[*libo2cb.UnknownNodeError]("E_UNKNOWN_NODE", "the configuration has no such node"),
		is("E_CLUSTER_EXISTS", "conf.ErrClusterExists", conf.ErrClusterExists, "the configuration already has the cluster"),
		is("E_NODE_EXISTS", "conf.ErrNodeExists", conf.ErrNodeExists, "the configuration already has the node"),
		is("E_REGION_EXISTS", "conf.ErrRegionExists", conf.ErrRegionExists, "the configuration already has the region"),
		is("E_UNKNOWN_CLUSTER", "conf.ErrUnknownCluster", conf.ErrUnknownCluster, "the configuration has no such cluster"),
		is("E_UNKNOWN_NODE", "conf.ErrUnknownNode", conf.ErrUnknownNode, "the configuration has no such node"),
		is("E_UNKNOWN_REGION", "conf.ErrUnknownRegion", conf.ErrUnknownRegion, "the configuration has no such region"),
		is("E_FILE_CHANGED", "conf.ErrChanged textfile.ErrChanged",
			conf.ErrChanged, "another program changed the file at the same time"),
		is("E_FILE_LOCKED", "conf.ErrLocked textfile.ErrLocked", conf.ErrLocked, "another program is editing the file"),
		is("E_FILE_TOO_LARGE", "conf.ErrTooLarge", conf.ErrTooLarge, "the file would be too large"),
		is("E_FILE_TOO_LARGE", "fstab.ErrTooLarge", fstab.ErrTooLarge, "fstab is too large"),
		is("E_NOT_LOADED", "conf.ErrNotLoaded", conf.ErrNotLoaded, "the text was not read from a file"),
		is("E_MEANING", "conf.ErrMeaning", conf.ErrMeaning, "formatting would change the meaning of the file"),
		is("E_NOT_REGULAR", "conf.ErrNotRegular textfile.ErrNotRegular",
			conf.ErrNotRegular, "the file is a directory, a device, a FIFO or a socket"),
		is("E_NO_PATH", "textfile.ErrNoPath", textfile.ErrNoPath, "the file has no path of its own, so that it cannot be replaced"),
		is("E_NOT_REGULAR", "settings.ErrNotRegular", file.ErrNotRegular, "the file is a directory, a device, a FIFO or a socket"),
	}
}

func heartbeatCodes() []codeRule {
	return []codeRule{
		is("E_NO_REGIONS", "libo2cb.ErrNoRegions", libo2cb.ErrNoRegions, "the configuration has no region for the cluster"),
		is("E_REGION_SHARED", "libo2cb.ErrRegionShared operation.ErrRegionShared",
			libo2cb.ErrRegionShared, "the region has other users"),
		is("E_VOLUME_STACK", "heartbeat.ErrStack", heartbeat.ErrStack, "the volume is for another cluster stack"),
		is("E_VOLUME_NO_CLUSTER", "heartbeat.ErrNoCluster", heartbeat.ErrNoCluster, "the volume belongs to no cluster"),
		is("E_VOLUME_OTHER_CLUSTER", "heartbeat.ErrOtherCluster", heartbeat.ErrOtherCluster, "the volume belongs to another cluster"),
		is("E_VOLUME_OTHER", "heartbeat.ErrOtherVolume beat.ErrOtherVolume",
			heartbeat.ErrOtherVolume, "the device carries another volume"),
		is("E_VOLUME_MODE", "heartbeat.ErrMode", heartbeat.ErrMode, "the volume is for another heartbeat mode"),
		is("E_HEARTBEAT_GLOBAL", "heartbeat.ErrGlobal", heartbeat.ErrGlobal, "the cluster's heartbeat is global"),
		is("E_HEARTBEAT_LOCAL", "heartbeat.ErrLocal", heartbeat.ErrLocal, "the cluster's heartbeat is local"),
		is("E_TOO_MANY_REGIONS", "heartbeat.ErrTooManyRegions", heartbeat.ErrTooManyRegions, "the kernel keeps no more regions"),
		is("E_NO_LOCAL_NODE", "heartbeat.ErrNoLocalNode", heartbeat.ErrNoLocalNode, "the kernel's cluster has no local node"),
		is("E_HALF_STARTED", "heartbeat.ErrHalfStarted", heartbeat.ErrHalfStarted, "the start of a heartbeat region was interrupted"),
		is("E_REGION_NOT_RUNNING", "heartbeat.ErrNotRunning", heartbeat.ErrNotRunning, "the region does not run"),
		as[*heartbeat.BusyError]("E_REGION_BUSY", "another process has been starting or stopping the region for minutes"),
		as[*heartbeat.ForeignError]("E_FOREIGN_SEMAPHORES",
			"another user created the semaphores of a region, and they cannot be replaced"),
		is("E_READER_ENDED", "heartbeat.ErrReaderEnded beat.ErrReaderEnded",
			heartbeat.ErrReaderEnded, "the process that reads the heartbeat blocks has ended"),
		is("E_MONITOR_RUNS", "heartbeat.ErrMonitorRuns", heartbeat.ErrMonitorRuns, "another monitor runs already"),
		is("E_NUMBER_TAKEN", "admission.ErrNumberTaken", admission.ErrNumberTaken,
			"another machine uses this node's number on the volume"),
		is("E_OTHER_NODES", "admission.ErrOtherNodes", admission.ErrOtherNodes,
			"nodes write to the volume that the cluster does not have"),
		is("E_OTHER_SECTORS", "admission.ErrOtherSectors", admission.ErrOtherSectors,
			"nodes write to the volume in blocks of another size"),
		is("E_DEVICE_CACHED", "admission.ErrCached", admission.ErrCached, "a loop device without direct I/O shows the volume"),
		is("E_DEVICE_READ_ONLY", "admission.ErrReadOnly", admission.ErrReadOnly, "the device cannot be written"),
		is("E_OTHER_DEVICE", "admission.ErrOtherDevice", admission.ErrOtherDevice, "the region runs on another device"),
		is("E_FENCED", "fence.ErrFenced", fence.ErrFenced, "the disk is reserved, and this node cannot get a key"),
		is("E_NODE_RUNNING", "fence.ErrRunning", fence.ErrRunning, "a node that should be off writes heartbeats or answers pings"),
		as[*admission.Refusal]("E_NOT_ADMITTED", "this node must not start a heartbeat on the device"),
		is("E_VOLUME_OCCUPIED", "volume.ErrOccupied", volume.ErrOccupied,
			"the device belongs to something else now; the volume is a leftover"),
		is("E_VOLUME_CORRUPT", "volume.ErrCorrupt", volume.ErrCorrupt, "the volume is damaged"),
		is("E_VOLUME_NONE", "volume.ErrNotOCFS2", volume.ErrNotOCFS2, "the device carries no OCFS2 volume"),
		is("E_VOLUME_OLD", "volume.ErrOCFS1", volume.ErrOCFS1, "the device carries a volume of OCFS version 1"),
		is("E_VOLUME_UNSUPPORTED", "volume.ErrUnsupported", volume.ErrUnsupported, "the format of the volume is not supported"),
		is("E_VOLUME_SECTOR_SIZE", "volume.ErrSectorSize", volume.ErrSectorSize, "the device's sectors do not fit the volume"),
		is("E_VOLUME_AMBIGUOUS", "volume.ErrAmbiguous", volume.ErrAmbiguous, "several devices carry the volume"),
		is("E_VOLUME_NOT_FOUND", "volume.ErrNotFound", volume.ErrNotFound, "no device carries the volume"),
	}
}

func lockCodes() []codeRule {
	return []codeRule{
		is("E_LOCK_BUSY", "libo2dlm.ErrBusy", libo2dlm.ErrBusy, "another process holds the lock"),
		is("E_DOMAIN_CLOSED", "libo2dlm.ErrClosed", libo2dlm.ErrClosed, "the lock domain was left"),
		is("E_LOCKS_HELD", "libo2dlm.ErrInUse", libo2dlm.ErrInUse, "locks are still held"),
		is("E_NO_OWNER", "libo2dlm.ErrNoOwner", libo2dlm.ErrNoOwner, "the lease has no owner"),
		is("E_OWNER_UNKNOWN", "libo2dlm.ErrOwnerUnknown", libo2dlm.ErrOwnerUnknown, "the owner of the lease is not known"),
		is("E_LEASE_ASKED", "libo2dlm.ErrAsked", libo2dlm.ErrAsked, "another process asks for the lease"),
		is("E_COUNT_AHEAD", "libo2dlm.ErrCountAhead", libo2dlm.ErrCountAhead, "the last count of a job is far ahead"),
		is("E_LOCK_RELEASED", "libo2dlm.ErrReleased", libo2dlm.ErrReleased, "the lock was already released"),
		is("E_VALUE_LOST", "libo2dlm.ErrValueLost", libo2dlm.ErrValueLost, "the lock has no value, or its owner has died with it"),
		is("E_VALUE_FOREIGN", "libo2dlm.ErrForeignValue", libo2dlm.ErrForeignValue, "another program wrote the lock's value block"),
		is("E_TOO_MANY_WAITERS", "libo2dlm.ErrTooManyWaiters", libo2dlm.ErrTooManyWaiters, "too many requests wait in the kernel"),
		is("E_LOCK_NAME", "libo2dlm.ErrName", libo2dlm.ErrName, "this is not a valid name for a domain or a resource"),
		is("E_NOT_DLMFS", "libo2dlm.ErrNotDLMFS", libo2dlm.ErrNotDLMFS, "the directory is not a dlmfs"),
		as[*trust.Violation]("E_UNTRUSTED", "a user other than root can change a file that root would run or obey"),
		is("E_UNSAFE", "libo2dlm.ErrUnsafe", libo2dlm.ErrUnsafe,
			"another user of this machine could remove the locks of this directory"),
		is("E_DLMFS", "libo2dlm.ErrDLMFS", libo2dlm.ErrDLMFS, "the directory is a dlmfs, which a lock of one node alone must not use"),
		is("E_NOT_ONLINE", "libo2dlm.ErrOffline", libo2dlm.ErrOffline, "the cluster is not online or no region runs"),
		is("E_JOIN_WAITS", "dlmfs.ErrMustWait", dlmfs.ErrMustWait, "another node uses only volumes that are not mounted here"),
	}
}

// wrapperCodes are the rules for errors without a more specific cause. Most say only which operation has failed.
func wrapperCodes() []codeRule {
	return []codeRule{
		is("E_CANCELLED", "", context.Canceled, "the command was interrupted"),
		is("E_TIMEOUT", "dlmfs.ErrNotAdmitted", context.DeadlineExceeded, "the time limit was reached"),
		is("E_PERMISSION", "lsm.ErrLabelRefused", unix.EACCES, "permission denied"),
		is("E_PERMISSION", "", unix.EPERM, "permission denied"),
		as[*lsm.MissingRule]("E_PERMISSION", "permission denied"),
		as[*plan.ApplyError]("E_STEP_FAILED", "a step failed, and those before it were undone unless the message says otherwise"),
		as[*configfs.Error]("E_KERNEL", "the kernel's configfs refused an operation (see errno)"),
		as[*conf.EditError]("E_EDIT", "an edit of the configuration was refused"),
		as[*textfile.NULError]("E_FILE", "the configuration or the settings cannot be read or written (see errno)"),
		as[*textfile.Error]("E_FILE", "the configuration or the settings cannot be read or written (see errno)"),
		as[*file.Error]("E_FILE", "the settings cannot be read (see errno)"),
		as[*volume.Error]("E_DEVICE", "a device cannot be read (see errno)"),
		as[*heartbeat.Error]("E_HEARTBEAT", "an operation on a heartbeat region failed"),
		is("E_HEARTBEAT", "latemount.ErrMembersChanged", latemount.ErrMembersChanged, "an operation on a heartbeat region failed"),
		as[*libo2dlm.Error]("E_LOCK", "an operation on a lock failed"),
	}
}

// systemCodes are the rules of last resort, mostly for the errors of system calls.
func systemCodes() []codeRule {
	return []codeRule{
		is("E_NO_SUCH_FILE", "rootpath.ErrNoKernel", unix.ENOENT, "a file is missing"),
		as[unix.Errno]("E_SYSTEM", "a system call failed (see errno)"),
		as[*guestlock.IdentityError](codeFailed, "the name or the UUID of a guest is invalid"),
		as[*libo2cb.OperationError](codeFailed, "an operation failed for another reason"),
	}
}

// Code returns the machine code of a failure.
func Code(err error) string {
	for _, rule := range codes() {
		if rule.matches(err) {
			return rule.code
		}
	}
	return codeFailed
}
