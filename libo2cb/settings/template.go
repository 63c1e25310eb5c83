// SPDX-License-Identifier: Apache-2.0

package settings

// Template returns the settings file of an unconfigured machine. It lists every variable with its
// purpose, range and default. The package installs it as init/o2cb.sysconfig.
func Template() string { return template }

const template = `# Settings of the O2CB cluster stack: what starts at boot, and the timeouts. o2cb_ctl
# and /etc/init.d/o2cb read this file; see o2cb.sysconfig(5).
#
# "o2cb_ctl configure" asks for the values and changes nothing else here. To edit the
# file by hand, write one NAME=VALUE on a line: a word, or a text in one pair of quotes.
# The file is never run: $NAME and $(COMMAND) are errors. An empty value is the default.

# true: load the driver and start the cluster at boot. false: do not.
O2CB_ENABLED=false

# Cluster stack; this package works with o2cb.
O2CB_STACK=o2cb

# Cluster of /etc/ocfs2/cluster.conf that starts at boot, and when a command names none.
# Empty: the driver is loaded, but no cluster starts.
O2CB_BOOTCLUSTER=

# The following must be the same on all nodes of a cluster.

# A node writes a heartbeat every 2 s. It is dead when it has missed this number minus
# one: 31 means 60 s. At least 3, better 7 or more; 31 by default.
O2CB_HEARTBEAT_THRESHOLD=

# Silence on a connection, in ms, until it is closed. At least 1, better 5000 or more;
# 30000 by default.
O2CB_IDLE_TIMEOUT_MS=

# Silence on a connection, in ms, until a keepalive packet is sent. Below the idle
# timeout, better 1000 or more; 2000 by default.
O2CB_KEEPALIVE_DELAY_MS=

# Pause, in ms, before the next attempt to connect. At least 1, better 2000 or more;
# 2000 by default.
O2CB_RECONNECT_DELAY_MS=

# What a node does when it loses the cluster: reset (the default) or panic.
O2CB_FENCE_METHOD=

# The name of this host's node in cluster.conf, if it is not the host name. It differs
# on each node.
O2CB_NODE=

# Addresses outside the cluster that answer while this node's network works, such as
# routers: "192.0.2.1 tcp:192.0.2.2:53". With them, clinit resets a node whose own network
# is broken before the kernel resets the healthy one. Add dry-run to only log it.
O2CB_KNOWN_CONNECTIONS=

# The other nodes take a dead node's right to write to the shared disks away, so that a paused
# node cannot damage a volume. Empty: on the disks where that is safe. true: on all disks, and
# report each that is not protected. false: never. "o2cb_ctl fence" shows the result.
O2CB_STORAGE_FENCING=

# What this node does when it finds that the cluster has declared it dead, as after a long
# pause: reset (the default) or warn. With warn it keeps running, and can destroy the volume.
O2CB_IF_DECLARED_DEAD=

# Seconds that a node must be silent before the others switch it off, if it has a fence
# device in /etc/ocfs2/fence: 3 (the default) to 600. dry-run only logs what would happen.
# With never, only "o2cb_ctl fence NODE" switches a node off. Set it on all nodes.
O2CB_FENCE_AFTER=

# true: after this node has switched a silent node off, it switches it on again when the
# dead time has passed. It does so only if storage fencing protects all its disks, and at
# most once an hour for each node. Set it on all nodes.
O2CB_FENCE_RESTART=

# true, or 5 to 30 seconds: a fast failover without a fence device. The price: this node
# resets itself when it has lost both its disks and the network for that long (true: 5 s),
# or was paused. It needs storage fencing. Set it on all nodes.
O2CB_WATCHDOG_FENCING=

# Group, by name or number, whose members may take cluster locks besides root. For one
# user, name that user's own group. "o2cb_ctl load" applies a change. Empty: only root.
O2CB_LOCK_GROUP=

# Who is told when the cluster's state changes: mail addresses, the URL of a webhook, the
# path of a command, or file:PATH for a file with a secret URL. Set it on all nodes, and
# try it with "o2cb_ctl configure --notify-test".
O2CB_NOTIFY=
`
