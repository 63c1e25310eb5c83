# SPDX-License-Identifier: Apache-2.0
---
argument_specs:
  main:
    short_description: Set up an O2CB cluster with a shared OCFS2 volume
    description:
      - Installs O2CB, starts the cluster, formats an empty disk, mounts it, and runs C(o2cb_ctl doctor).
      - Adds new hosts to the running cluster. Never erases data, and never removes a node.
    options:
      o2cb_cluster:
        type: str
        required: true
        description: The name of the cluster.
      o2cb_disk:
        type: str
        required: true
        description: The shared disk or partition, as all nodes call it.
      o2cb_mount:
        type: str
        default: /srv/data
        description: Where to mount the volume.
      o2cb_slots:
        type: int
        default: 0
        description: How many nodes can mount a new volume. 0 means 8, fewer on a disk below 4 GB, and at least one spare slot.
      o2cb_hosts:
        type: list
        elements: str
        description: The inventory names of all nodes. By default, the group that has the name of the cluster.
      o2cb_node_name:
        type: str
        description: A host variable. The host name of the node. By default, its inventory name up to the first dot.
      o2cb_address:
        type: str
        description: A host variable. The IPv4 address that the cluster uses. Needed if the node has several.
      o2cb_package_file:
        type: str
        default: ""
        description: A .deb or .rpm file on the controller. Without it, o2cb_package is installed from the node's repositories.
      o2cb_package:
        type: str
        default: o2cb
        description: The name of the package, optionally with a version, such as o2cb=0.7.0.
      o2cb_cltab:
        type: str
        default: ""
        description: The text of /etc/cltab. With it, clinit runs on all nodes. Without it, the table is left alone.
      o2cb_cltab_private:
        type: bool
        default: false
        description: The table has passwords, so no message of the play quotes it.
      o2cb_nfs_packages:
        type: dict
        default: {}
        description: The texts of the files in /etc/hanfs, by the names of their packages. Needs o2cb_cltab. No file is removed.
      o2cb_storage_fencing:
        type: bool
        description: True requires storage fencing, and false switches it off. By default, a cluster uses it if the disk supports it.
      o2cb_watchdog_fencing:
        type: raw
        description: >-
          O2CB_WATCHDOG_FENCING, which is true, false, or 5 to 30 seconds. It shortens a failover without a fence device. A node then
          resets itself if it loses its disks and the network together, or is paused. By default it is left alone.
      o2cb_fence_device:
        type: dict
        # With no_log, ansible-core 2.14 would refuse a value from ansible-vault. The check shows no values.
        description: A host variable. The parameters of the device that switches this node off, as in o2cb-fence(5).
      o2cb_fence_after:
        type: str
        default: ""
        description: O2CB_FENCE_AFTER, which is a number of seconds, dry-run or never. By default it is left alone.
      o2cb_fence_restart:
        type: bool
        description: O2CB_FENCE_RESTART. True switches a node on again after an automatic fence. By default it is left alone.
