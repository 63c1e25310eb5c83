// SPDX-License-Identifier: Apache-2.0

package catalog

// Each rule in this file has five fields: a pattern for the kernel function that logs the message, a pattern for its
// text, its kind, its meaning, and the fix. The first matching rule wins.
//
// In a pattern, "|" separates alternatives, "*" stands for any text, and "#5" finds the error number -5. A pattern
// matches anywhere in the text, so "nother node" finds both "Another node" and "another node".

// The advice that several rules share.
const (
	checkDisk    = "Check the path from this node to the disk: dmesg, multipath -ll."
	checkNetwork = "Check the network between the nodes, including switches and firewalls."
	checkPeer    = "Check whether the other node was running at that time, and then the network between the nodes."
	runDoctor    = "Run o2cb_ctl doctor."
	runFsck      = "Unmount the volume on all nodes, run tunefs.ocfs2 --fs-features=noindexed-dirs on it, and check it with fsck.ocfs2 -f."
	checkKernel  = "Save the log, and run o2cb_ctl doctor to see the known faults of this kernel."
	checkMemory  = "Check the free memory of this node."
	readEarlier  = "Read the first error before this line."
	readPeer     = "Run o2cb_ctl why on the other node."
	sameConfig   = "Use the same cluster.conf on all nodes, and run o2cb_ctl apply on each."
	sameKernel   = "Run compatible kernels on all nodes."
)

// fenceRules explains the messages with which the kernel stops a node.
var fenceRules = []rule{
	{anywhere, "ocfs2 is very sorry to be fencing", Fence,
		"O2CB stopped this node on purpose, to protect the shared disks.",
		"Read the lines before this one for the reason."},
	{anywhere, "not fencing this node, heartbeating", Info,
		"This node lost a connection but kept the quorum, so it continued to run.", ""},
	{anywhere, "fencing this node because it is only connected", Fence,
		"This node fenced itself because it could not reach a majority of the live nodes.", checkNetwork},
	{anywhere, "fencing this node because it is connected to a half", Fence,
		"This node fenced itself because it reached only half of the live nodes, without the one with the lowest number.",
		checkNetwork},
	{anywhere, "OCFS2: *panic forced after error", Fence,
		"OCFS2 caused a panic on purpose, after an error on a volume.",
		"Read the lines before this one: they show whether the disk failed or the volume is damaged."},
	{anywhere, "Unexpected release of ocfs2_control", Fence,
		"The kernel restarts this node because the control daemon of a cluster stack other than O2CB has exited.",
		"Read the logs of dlm_controld and corosync."},
	{anywhere, "stopping heartbeat on all active regions", Fence,
		"The kernel stops all heartbeats because it is about to fence this node.", ""},
}

// heartbeatRules explains the messages of o2hb.
var heartbeatRules = []rule{
	{anywhere, "eartbeat write timeout to device", Disk,
		"This node could not write its heartbeat to the disk within the timeout.", checkDisk},
	{anywhere, "all nodes hb write hung|negotiate timeout approved", Disk,
		"The heartbeat writes of all nodes were stuck, so the nodes agreed to wait longer.",
		"Check the storage that all nodes share."},
	{anywhere, "hb write hung for", Disk,
		"A heartbeat write of this node was stuck for half of the timeout.", checkDisk},
	{anywhere, "receive negotiate timeout message", Peer,
		"Another node reported that its heartbeat write was stuck.",
		"Check the path from that node to the disk."},
	{ocfs2Only, "send NEGO_|nego timeout message from bad node", Network,
		"The nodes could not exchange a message about a stuck heartbeat write.", checkNetwork},
	{"o2hb_", "IO Error|Write error", Disk,
		"The disk returned an error for the heartbeat.", checkDisk},
	{anywhere, "Heartbeat thread (*) printing last|Heartbeat thread stuck at", Disk,
		"The kernel lists the last operations of a heartbeat that was stuck.", checkDisk},
	{ocfs2Only, "nother node is heartbeating", Config,
		"Another machine wrote to the heartbeat slot of this node, or the disk returned old data.",
		"Check that each node has its own number in cluster.conf, and that no other cluster uses the disk."},
	{ocfs2Only, "Heartbeat generation mismatch|Heartbeat sequence mismatch|expected(*ondisk(", Disk,
		"This node did not read back the heartbeat that it had last written.",
		"Look for failed writes, a cache that the nodes do not share, or two nodes with the same number."},
	{ocfs2Only, "has written a bad crc|Dump slot information", Disk,
		"The heartbeat block of a node had a wrong checksum.",
		"If this repeats, check the disk, and that no other program writes to it."},
	{anywhere, "has a dead count of|uses a heartbeat timeout of|O2CB_HEARTBEAT_THRESHOLD", Config,
		"Two nodes have different heartbeat thresholds.",
		"Set the same O2CB_HEARTBEAT_THRESHOLD on all nodes with o2cb_ctl configure, and restart o2cb where it has changed."},
	{ocfs2Only, "Unable to stabilize", Mount,
		"The heartbeat did not become steady, so it was not started.",
		"Check that the disk accepts writes, and that each node has its own number in cluster.conf."},
	{ocfs2Only, "o configured nodes found|local node has not been configured|Node has been deleted|This node has not been configured|" +
		"could not find this host's node number", Config,
		"This node is missing from the running cluster, or has no heartbeat.", runDoctor},
	{"o2hb_", "incorrect for device", Config,
		"The block size of the heartbeat region differs from the sector size of the disk.",
		"Compare the block size of the volume with the output of blockdev --getss."},
	{ocfs2Only, "Heartbeat start aborted", Mount,
		"The start of a heartbeat was cancelled or failed.", readEarlier},
	{ocfs2Only, "o2hb: Heartbeat * on region|is now a quorum device|Heartbeat mode set to|Changing fence method", Info,
		"The heartbeat was started, stopped or configured.", ""},
}

// networkRules explains the messages of o2net.
var networkRules = []rule{
	{ocfs2Only, "has been idle for|here are some times that might help", Network,
		"Nothing arrived from another node within the idle timeout: the network failed, or one of the nodes was down or stalled.", checkPeer},
	{ocfs2Only, "o longer connected to|onnection to * shutdown, state", Peer,
		"The connection to another node was closed, which also happens when a node unmounts its last volume.", ""},
	{ocfs2Only, "o connection established with node|onnect attempt to * failed|could not connect to nodes", Network,
		"This node could not connect to a node that writes heartbeats to the disk.",
		"Check the addresses in cluster.conf, and that the firewalls allow the cluster's TCP port: o2cb_ctl doctor."},
	{ocfs2Only, "uses a network idle timeout|uses a keepalive delay", Config,
		"Two nodes have different network timeouts, so they refuse to connect.",
		"Set the same timeouts on all nodes with o2cb_ctl configure, and restart o2cb where they have changed."},
	{ocfs2Only, "dvertised net protocol version|locking protocol|ould not determine locking version", Config,
		"The nodes do not agree on the version of a protocol.", sameKernel},
	{ocfs2Only, "after the first peer has agreed", Config,
		"A network timeout cannot change while other nodes are connected.",
		"Take the cluster offline on all nodes before you change the timeout."},
	{ocfs2Only, "must be larger than keepalive|must be smaller than idle", Config,
		"The keepalive delay must be shorter than the idle timeout.",
		"Correct the timeouts with o2cb_ctl configure."},
	{ocfs2Only, "connect from unknown node", Config,
		"A connection came from an address that the running cluster does not contain.", sameConfig},
	{ocfs2Only, "nexpected connect attempt", Config,
		"A node with a lower number connected to this one, so the nodes probably disagree about their numbers.", sameConfig},
	{ocfs2Only, "but it isn't heartbeating", Peer,
		"A node tried to connect before this node saw its heartbeat.",
		"If this repeats, check that both nodes use the same disk."},
	{ocfs2Only, "already has an open connection", Network,
		"A node tried to connect while this node still had its previous connection.", checkPeer},
	{ocfs2Only, "while binding socket|unable to bind socket|bind failed with|while listening on|unable to listen on", Config,
		"The kernel could not use the address and port of this node.",
		"Check that this host has the address in cluster.conf, and that the port is free: o2cb_ctl doctor."},
	{ocfs2Only, "while creating socket|unable to create socket", Resource,
		"The kernel could not create a socket for the cluster.", ""},
	{ocfs2Only, "sendmsg returned -13 ", Config,
		"SELinux or AppArmor denied a lock request of a confined program, which can crash the kernel.", AllowSends},
	{ocfs2Only, "setting TCP_NODELAY failed|sendmsg returned|sendpage of size|TCP stack not ready", Network,
		"The kernel could not send on the connection to another node.", checkPeer},
	{ocfs2Only, "onnected to node|ccepted connection from", Info,
		"This node connected to another node.", ""},
}

// domainRules explains the messages about lock domains and their recovery.
var domainRules = []rule{
	{ocfs2Only, "has evicted node|ocfs2: Node * down. Initiating|device (*): dlm has evicted", Peer,
		"This node declared another node dead.", readPeer},
	{ocfs2Only, "aiting on the death of|for notification of death of", Peer,
		"This node cannot reach another node, and waits for its heartbeat to stop.", checkPeer},
	{ocfs2Only, "aiting on the recovery of|for notification of recovery of|Begin recovery on|End recovery on|is the Recovery Master|" +
		"to recover before|torecover before|recovery map is not empty|must master $RECOVERY", Peer,
		"The remaining nodes recover the locks of a dead node.", ""},
	{ocfs2Only, "Begin replay journal|End replay journal|Recovering node * from slot", Peer,
		"This node replays the journal of a node that did not unmount the volume.", ""},
	{anywhere, "it thinks this node is dead|told me to kill myself", Bug,
		"Another node rejected the lock state of this node, and the kernel stops with an oops.", readPeer},
	{ocfs2Only, "has global heartbeat enabled", Config,
		"One node uses global heartbeat, and another uses local heartbeat.",
		"Use the same cluster.conf on all nodes, and restart o2cb where the heartbeat mode has changed."},
	{ocfs2Only, "registered in * but not in|Region mismatch|node mismatch|invalid number of heartbeat regions", Config,
		"A node could not join because the nodes have different lists of nodes or heartbeat regions.", sameConfig},
	{ocfs2Only, "Timed out joining dlm domain", Mount,
		"This node could not join a lock domain in time.",
		"Check on the other nodes whether a recovery is stuck: o2cb_ctl status."},
	{ocfs2Only, "joins domain|leaves domain|Joining domain|Leaving domain|Nodes in domain", Info,
		"A node joined or left a lock domain normally.", ""},
	{"dlm", "went down|node down!|was down when|died|tale lockres no longer|has not seen node", Peer,
		"A lock operation was interrupted because another node was down or unreachable.", checkPeer},
	{"dlm", "up while restarting|dead_node previously set|remastering locks for node", Peer,
		"The lock manager repeats a step because the set of live nodes changed or a node did not answer.", ""},
	{"dlmfs_|dlm_register_domain", "invalid domain name|invalid lock name|name length too long", Config,
		"A program used an invalid name for a lock or a lock domain.",
		"Use a shorter name that does not begin with a dollar sign."},
	{"dlmfs_", "could not register domain", Mount,
		"A program could not join a lock domain of dlmfs.", runDoctor},
	{"dlmfs_", "from destroy", Info,
		"A lock file of dlmfs could not be removed, usually because the lock is in use.", ""},
}

// mountRules explains the messages about mounts and cluster stacks.
var mountRules = []rule{
	{anywhere, "no free slots available", Mount,
		"Other nodes use all slots of the volume.",
		"Unmount the volume on another node, or unmount it on all nodes and add slots with tunefs.ocfs2 -N."},
	{ocfs2Only, "lready allocated to this node", Info,
		"This node still had a slot, because it did not unmount the volume last time.", ""},
	{ocfs2Only, "was not unmounted cleanly|quota recovery on device|ing quota recovery", Info,
		"OCFS2 recovers a slot of the volume, or checks whether it needs recovery.", ""},
	{ocfs2Only, "heartbeat has not been started|Heartbeat has to be started", Mount,
		"The heartbeat was not running when the volume was mounted or the lock domain was joined.",
		"Run o2cb_ctl online, and check that mount.ocfs2 is installed."},
	{ocfs2Only, "Cluster check failed", Mount,
		"The cluster was not ready for a mount or a lock domain.", runDoctor},
	{ocfs2Only, "cluster name on disk does not match|cluster stack passed to mount|Userspace stack expected|" +
		"Mismatching o2cb heartbeat|Cannot heartbeat on a locally|nvalid cluster stack label|Invalid cluster_stack|" +
		"different cluster stack is in use", Mount,
		"The volume and the running cluster differ in cluster name, cluster stack or heartbeat mode.",
		"Compare the output of o2cb_ctl volume and o2cb_ctl status."},
	{ocfs2Only, "Cluster stack driver * cannot be found", Mount,
		"The kernel module of the cluster stack is missing.", runDoctor},
	{ocfs2Only, "a ocfs2-tools program is running on this file system", Config,
		"A program of ocfs2-tools, such as fsck.ocfs2 or tunefs.ocfs2, was using the volume on this node.",
		"Wait until that program has ended, and mount again."},
	{ocfs2Only, "control daemon is not present|Unable to create the lockspace|older version of dlm_controld|Unable to register ocfs2_control", Config,
		"A cluster stack other than O2CB is selected, and its daemon or lock space is unavailable or old.",
		"Check dlm_controld, or select the stack o2cb with o2cb_ctl configure."},
	{ocfs2Only, "running user helper", Config,
		"The kernel could not run the program that stops the heartbeat after an unmount.",
		"Check that the program named in /proc/sys/fs/ocfs2/nm/hb_ctl_path exists."},
	{ocfs2Only, "Cannot remount RDWR filesystem due to previous", Damage,
		"The volume cannot become writable again, because it had an error.", runFsck},
	{ocfs2Only, "unsupported optional features", Mount,
		"The volume has a feature that this kernel does not support.",
		"Use a newer kernel, or disable the feature with tunefs.ocfs2."},
	{ocfs2Only, "eadonly device|write access is unavailable", Mount,
		"The device is read-only, which prevents writing, heartbeats and recovery.",
		"Make the device writable, or mount a clean volume with the options ro,heartbeat=none."},
	{ocfs2Only, " on remount |Unrecognized mount option|Invalid heartbeat mount options|quotas were requested|ACL support requested|" +
		"ocfs2: Unknown parameter|ocfs2: Bad value for|ocfs2: Unexpected value for", Mount,
		"A mount option is invalid, or cannot be applied to this volume now.",
		"Check the options in /etc/fstab against mount.ocfs2(8)."},
	{ocfs2Only, "Requested local alloc window", Info,
		"The mount option localalloc is too large, so OCFS2 uses the default.", ""},
	{ocfs2Only, "superblock probe failed|incompatible version|incompatible volume signature|ocfs v1 filesystem", Mount,
		"The kernel found no usable OCFS2 superblock on the device.",
		"Check that this is the right device: o2cb_ctl volume."},
	{ocfs2Only, "sector size too large|unable to set blocksize|Volume too large|journal cannot address|Volume might try to write", Mount,
		"The size of the volume or of its blocks does not suit this device, kernel or journal.",
		"Compare the sizes with the limits in mkfs.ocfs2(8)."},
	{ocfs2Only, "ocfs2: Mounting device|ocfs2: Unmounting device", Info,
		"A volume was mounted or unmounted.", ""},
	{ocfs2Only, "egistered cluster interface|kernel interface loaded|OCFS2 Node Manager|OCFS2 DLM|OCFS2 1.", Info,
		"A kernel module of OCFS2 was loaded or unloaded.", ""},
	{ocfs2Only, "Registration returned|unable to register sysctl|Unable to register network handlers|Stack * already registered|" +
		"Pin region|Unable to create device kset|Unable to create filecheck|Unable to create * debugfs", Resource,
		"The kernel could not register one of its own objects.", readEarlier},
}

// volumeRules explains the messages about mounted volumes.
var volumeRules = []rule{
	{anywhere, "ernel BUG at *ocfs2", Bug,
		"An internal check of OCFS2 or O2CB failed, and the kernel stopped with an oops.", checkKernel},
	{"dlm|o2net_|o2hb_|o2nm_", "bug expression:", Bug,
		"An internal check of the cluster stack failed, because of a kernel fault.", checkKernel},
	{ocfs2Only, "bug expression:|ocfs2: bh == NULL", Bug,
		"An internal check failed, because of a kernel fault or a damaged volume.", checkKernel},
	{ocfs2Only, "Journal already aborted|Aborting transaction and journal", Info,
		"OCFS2 aborted the journal because it could not record a change, after a failed write or a kernel fault.", readEarlier},
	{ocfs2Only, "OCFS2: abort|ournal is already aborted|ocfs2_abort_trigger called|JBD2_IOERR|aborted journal", Disk,
		"The journal of a volume was aborted, usually after a failed write.", checkDisk},
	{ocfs2Only, "OCFS2: ERROR (device|On-disk corruption discovered|File system is now read-only|OCFS2: Returning error to the calling", Damage,
		"OCFS2 found inconsistent metadata on a volume, and by default makes the volume read-only.", runFsck},
	{ocfs2Only, "Fixed CRC32 failed|hecksum failed for", Damage,
		"A metadata block has a wrong checksum that OCFS2 could not correct.", runFsck},
	{ocfs2Only, "CRC32 failed", Damage,
		"A metadata block has a wrong checksum, and OCFS2 tries to correct it.",
		"If this repeats, check the disk, and run tunefs.ocfs2 --fs-features=noindexed-dirs and fsck.ocfs2 -f on the unmounted volume."},
	{ocfs2Only, "recorded in journal|needs checking|run fsck.ocfs2|fsck.ocfs2 should be run|Leaking * clusters|" +
		"new clusters have been added, but", Damage,
		"An earlier error or an incomplete operation has left the volume in need of a check.", runFsck},
	{ocfs2Only, "Filecheck: reset|count has wrapped|trim on device", Info,
		"OCFS2 reports on a repair, a counter or a trim, and continues.", ""},
	{"ocfs2_", "bad entry in directory|bad directory (|contains a hole at|not orphaned!|possibly corrupt fs|Filecheck: |" +
		"empty extent record|Bad dx_entry|may have nested directories|Invalid local alloc|Local alloc size is invalid|" +
		"Local alloc hasn't been recovered|quota file * does not match|is too small|has invalid suballoc slot|" +
		"out of range of|max bitmap bits|Invalid number of node slots|invalid cluster size|!= i_blkno|" +
		"outside the allocated size|Did not find empty entry|with used entries|not found in bucket|Invalid dinode|" +
		"has invalid signature|generation does not match superblock|Corrupt dinode", Damage,
		"OCFS2 read metadata that is not valid.", runFsck},
	{"ocfs2_verify_volume", "found|bad ", Damage,
		"The superblock of the volume is not valid.", runFsck},
	{ocfs2Only, "recovering node * on device|Volume requires unmount", Peer,
		"This node could not recover the journal of a dead node.",
		"Read the lines before this one for the cause, and unmount the volume."},
	{ocfs2Only, "Failed to load journal|Could not initialize journal|journal load failed|Linux journal layer error|lock on journal|" +
		"Could not lock journal|access error", Mount,
		"OCFS2 could not open a journal of the volume.", readEarlier},
	{ocfs2Only, "ut of memory|ould not alloc|nable to alloc|ailed to alloc|not create o2dlm_|unable to launch|couldn't kmap|" +
		"new_inode failed|Unable to initialize recovery state", Resource,
		"The kernel could not allocate memory or start a thread.", checkMemory},
	{ocfs2Only, "Too much hash collision|file check queue|too many pending entries|exceeds group bitmap size", Resource,
		"A request exceeded an internal limit of OCFS2.", ""},
	{"ocfs2_", "giving me a buffer that's not uptodate|Can't read the group|failed to read|Cannot read global|Cannot write global|" +
		"Short read|Unable to read inode|reading directory|Could not sync inode", Disk,
		"OCFS2 could not read or write a block, because the disk failed or the block is damaged.", checkDisk},
}

// numberRules explains the messages that have little more than an error number.
var numberRules = []rule{
	{ocfs2Only, "#5|#6", Disk,
		"An operation failed with an I/O error, which comes from the disk unless an earlier line reports damage.", checkDisk},
	{"o2hb_", "#19|#52|#67", Disk,
		"The heartbeat could not access its disk.", checkDisk},
	{"ocfs2_fill_super|ocfs2_mount_volume|ocfs2_dlm_init|ocfs2_initialize_super|ocfs2_check_volume|ocfs2_find_slot|" +
		"dlm_register_domain|dlm_join_domain|dlm_try_to_join_domain|user_dlm_register", "status = -|status=", Mount,
		"A mount, or the joining of a lock domain, failed.",
		"Read the first error before this line, and run o2cb_ctl doctor."},
	{ocfs2Only, "#107|#112|#104|#110|#111|#113|#101|#32|DLM_NOLOCKMGR", Network,
		"An operation failed because another node was down or unreachable.", checkPeer},
	{ocfs2Only, "#92", Peer,
		"Another node did not know the lock domain, usually because it had just left or restarted.", ""},
	{ocfs2Only, "#28", Resource,
		"The volume has no free space, or no free area that is large enough.",
		"Check the free space with df, and delete files or enlarge the volume."},
	{ocfs2Only, "#122", Resource,
		"A user or a group exceeded its quota.", ""},
	{ocfs2Only, "#12", Resource,
		"The kernel could not allocate memory.", checkMemory},
	{ocfs2Only, "#117", Damage,
		"An operation failed because of damaged metadata.", runFsck},
	{ocfs2Only, "#30", Info,
		"An operation failed because the volume is read-only, usually after an earlier error.", readEarlier},
	{ocfs2Only, "#4|#512", Info,
		"A signal interrupted an operation.", ""},
	{"ocfs2_", "#2|#13|#17|#36|#39|#116", Info,
		"A file operation failed with an ordinary error, such as a missing file or a denied permission.", ""},
	{"dlm", "rror * send|rror return|AST to node * returned|dlmunlock returned|lockres_msg returned|begin reco of dlm", Info,
		"A request of the lock manager failed, and the message does not show why.", readEarlier},
	{ocfs2Only, "status = |status=|DLM error|Dlm error|Dlm passes error|lm returns status|Dlm passes status|lksb status value", Info,
		"A function passed on an error, and the message does not show the cause.", readEarlier},
}

// functionRules explains the remaining messages, by the function that logs them.
var functionRules = []rule{
	{"ocfs2_check_new_group|ocfs2_verify_group_and_input|ocfs2_group_extend|ocfs2_group_add", "", Config,
		"The kernel refused to enlarge the mounted volume.",
		"Unmount the volume on all nodes, and resize it with tunefs.ocfs2 -S."},
	{"dlm_print_|dlm_dump_|ocfs2_dump_", "", Info,
		"This line is part of a dump of internal state.", readEarlier},
	{anywhere, "lockres: *owner=|ocfs2_verify_zero_bits: |refmap nodes: [|on purge list: |on dirty list: |asts reserved: |" +
		"ast=(empty=|lockres lvb=[", Info,
		"The kernel prints the state of a lock or a bitmap after an error.", readEarlier},
	{"dlm_query_|dlm_create_lock_handler|dlm_mig_lockres_handler", "queried|not fully joined|not joined", Peer,
		"Another node sent a request while one of the nodes was joining or leaving the lock domain.", ""},
	{"ocfs2_", "ould not get|ouldn't get|annot get|ailed to get|nable to get|failed|Failed|Skipping delete of|" +
		"invalid inode * requested|cancelled because|iblock = |Size *, clusters|b_blocknr=|from get_blocks|" +
		"Unable to create inode|returned -EINVAL|bad inode|fails with error|temporarily unavailable", Info,
		"An operation of OCFS2 failed or was skipped, and the message does not show why.", readEarlier},
	{"dlm|user_", "! |!,|not on the Tracking|still on the tracking|bad |Bad message|nvalid|strange|NULL|args:|assert|" +
		"AST list not empty|attempted to convert|both PUT|Both PUT|map_size|pinning on|while dropping ref|locks remain|" +
		"Lockres |Got DATA DONE|inprog:|DEREF to node|migration error|sent dead_node|failed to find|not find|not found|" +
		"Mismatched|Migrate lock cookie|ref was not set|from dlmlock(|finalize|in use after deref|inprog ", Bug,
		"The lock manager found a state or a request that it does not expect.", checkKernel},
	{"ocfs2_", "Duplicate |reservation |lockres |busy lock|busy or locked|ecursive locking|missing cluster lock|_bh!|bh is NULL|" +
		"Unknown access type|dirty buffer|JBD bit|asked to read|Asked to re|attempted to remove extent|flags on an extent|" +
		"Invalid record truncate|> PATH_MAX|num_nodes=|purged = |next_resv|access to buffer|Uknown access|lockres->|" +
		"Recursive transaction|Invalid vote|list not empty", Bug,
		"OCFS2 found an internal state that it does not expect.", checkKernel},
	{"o2quo_|o2net_set_nn_state|o2net_register_handler", "ERROR: node |ERROR: err |ERROR: valid |couldn't find handler", Bug,
		"This line has the details of an internal check of O2CB that failed.", checkKernel},
	{"ocfs2_", "asking for sparse|Asked to create an empty|left depth|Rotate fails|two identical paths|insert.cpos|" +
		"invalid truncate log|Truncate record count|EAGAIN return|old parent:|ERROR: parent |ERROR: dentry: |Hit dir trailer|" +
		"ERROR: type: |ERROR: Lockres |Stale dinode|invalid flags:|inode i_size = |No inode in find actor|ERROR: Inode=|" +
		"Clear inode of|has empty record|num cached|not marked as inline", Bug,
		"This line has the details of an internal check that failed, because of a kernel fault or a damaged volume.", checkKernel},
	{"dlm_|ocfs2_", "already derefed|reco state invalid|sent lock: type=|already in DLM_LOCK_RES|on system inode|non-empty dealloc|" +
		"error sending data-done|state is ambigous|ERROR: ino *, iblock", Info,
		"The kernel notes an unusual internal state, and the message does not show a cause.", readEarlier},
}
