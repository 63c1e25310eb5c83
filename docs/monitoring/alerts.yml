# SPDX-License-Identifier: Apache-2.0
# Alerts of Prometheus for the metrics of "o2cb_ctl metrics". Name this file below rule_files in
# prometheus.yml. All nodes of a cluster have to have the same label job.
groups:
  - name: o2cb
    rules:
      # These two follow the first line of o2cb_ctl status, so they cover faults that have no alert of their own.
      - alert: O2CBStatusCritical
        expr: sum by (job, instance) (o2cb_verdict{verdict=~"down|in danger"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'A group is down, or {{ $labels.instance }} is in danger'
          fix: 'Run o2cb_ctl status on {{ $labels.instance }}'

      - alert: O2CBStatusDegraded
        expr: o2cb_verdict{verdict="degraded"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The cluster is degraded, as {{ $labels.instance }} sees it'
          fix: 'Run o2cb_ctl status on {{ $labels.instance }}'

      # Without current metrics, no other alert can fire. The second line finds a target that has lost its metrics.
      - alert: O2CBMetricsAbsent
        expr: |
          absent(o2cb_online)
          or (up and on (job, instance) max_over_time(o2cb_online[1d]) unless on (job, instance) o2cb_online)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Prometheus gets no metrics of O2CB from {{ or $labels.instance "any node" }}'
          fix: 'Run the command of /etc/cron.d/o2cb there, or check that o2cb_ctl metrics --listen runs'

      - alert: O2CBNodeUnmonitored
        expr: max by (job) (sum by (job, instance) (o2cb_node_live)) > count by (job) (o2cb_online)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} nodes of {{ $labels.job }} are alive, but Prometheus gets metrics from fewer'
          fix: 'Query o2cb_online, and set up o2cb_ctl metrics on the nodes that it does not list'

      - alert: O2CBMetricsOld
        expr: time() - node_textfile_mtime_seconds{file=~"(.*/)?o2cb[.]prom"} > 300
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The metrics of O2CB on {{ $labels.instance }} are {{ $value | humanizeDuration }} old'
          fix: 'Check cron and the clock there, and run the command of /etc/cron.d/o2cb'

      - alert: O2CBHeartbeatLate
        expr: o2cb_heartbeat_age_seconds > on (job, instance) group_left () (o2cb_dead_time_seconds / 3)
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has written no heartbeat to {{ $labels.device }} for {{ $value | printf "%.0f" }} s. If this lasts, it may reset itself'
          fix: 'Check the path from this node to the disk: dmesg, multipath -ll'

      - alert: O2CBDiskInDanger
        expr: o2cb_heartbeat_danger == 1
        labels:
          severity: critical
        annotations:
          summary: 'On {{ $labels.instance }} the disk {{ $labels.device }} does not answer, or nodes of another cluster write to it'
          fix: 'Run o2cb_ctl status on {{ $labels.instance }}'

      - alert: O2CBNodesDisconnected
        expr: o2cb_node_connected == 0 and on (job, instance, node) o2cb_node_live == 1
        for: 20s
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} does not reach {{ $labels.node }}, which is alive. If this lasts, one of them resets itself'
          fix: 'Check the network between them, and TCP port 7777'

      - alert: O2CBVolumeFailed
        expr: o2cb_volume_state{state=~"read-only|failed"} == 1
        labels:
          severity: critical
        annotations:
          summary: 'The volume {{ $labels.mountpoint }} of {{ $labels.instance }} has had an error, or has become read-only'
          fix: 'Run o2cb_ctl status on {{ $labels.instance }}'

      - alert: O2CBVolumeNotMounted
        expr: o2cb_volume_state{state=~"not-mounted|mounted-read-only"} == 1 and on (job, instance) o2cb_online == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The volume {{ $labels.mountpoint }} is in the fstab of {{ $labels.instance }}, but is not mounted, or only for reading'
          fix: 'Run o2cb_ctl doctor on {{ $labels.instance }}'

      - alert: O2CBDiskTooSmall
        expr: o2cb_volume_disk_too_small == 1
        labels:
          severity: critical
        annotations:
          summary: 'The volume {{ $labels.mountpoint }} is larger than its disk is on {{ $labels.instance }}, so files can give I/O errors there'
          fix: 'Run o2cb_ctl status on {{ $labels.instance }}'

      - alert: O2CBVolumeUnflushed
        expr: o2cb_volume_unflushed == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has mounted {{ $labels.mountpoint }} without barrier=1, so a power cut can lose synced writes'
          fix: 'Run mount -o remount,barrier=1 {{ $labels.mountpoint }} there'

      - alert: O2CBDeclaredDead
        expr: o2cb_declared_dead == 1
        labels:
          severity: critical
        annotations:
          summary: 'The cluster has declared {{ $labels.instance }} dead, but it still runs and can destroy a volume'
          fix: 'Power {{ $labels.instance }} off now. Then unmount the volumes on all nodes, run tunefs.ocfs2 --fs-features=noindexed-dirs on them, and check them with fsck.ocfs2 -f'

      - alert: O2CBReservationLost
        expr: o2cb_fence_disk_state{state="lost"} == 1
        labels:
          severity: critical
        annotations:
          summary: 'The disk {{ $labels.disk }} of {{ $labels.instance }} has lost its reservation, so a dead node can write to it'
          fix: 'Run o2cb_ctl status on {{ $labels.instance }}'

      - alert: O2CBReservationWasLost
        expr: increase(o2cb_fence_reservation_losses_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: 'The disk {{ $labels.disk }} of {{ $labels.instance }} lost its reservation in the last hour'
          fix: 'Check whether the storage was restarted, and whether it keeps reservations. o2cb_ctl history has the time'

      - alert: O2CBFencingFailed
        expr: o2cb_fence_disk_problem == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Storage fencing has failed on the disk {{ $labels.disk }} of {{ $labels.instance }}'
          fix: 'Run o2cb_ctl status on {{ $labels.instance }}'

      - alert: O2CBFenceServiceDown
        expr: o2cb_fence_service_up == 0 and on (job, instance) o2cb_storage_fencing_enabled == 1 and on (job, instance) o2cb_online == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The service o2cb-fence does not run on {{ $labels.instance }}, so that node cannot fence a dead node'
          fix: 'Run o2cb_ctl fence --start on {{ $labels.instance }}'

      - alert: O2CBDiskUnprotected
        expr: o2cb_fence_disk_state{state=~"waiting|unsupported"} == 1 and on (job, instance) o2cb_storage_fencing_enabled == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'Storage fencing is on, but does not protect the disk {{ $labels.disk }} of {{ $labels.instance }}'
          fix: 'Run o2cb_ctl status on {{ $labels.instance }}'

      - alert: O2CBNodeFenced
        expr: max by (job, node, by, cause) (o2cb_node_fenced_timestamp_seconds)
        labels:
          severity: warning
        annotations:
          summary: 'The node {{ $labels.node }} was fenced by {{ $labels.by }} (cause: {{ $labels.cause }})'
          fix: 'Run o2cb_ctl why {{ $labels.node }} on another node. If it stays off and has a fence device, start it with o2cb_ctl fence --on {{ $labels.node }}'

      - alert: O2CBNodeSuspected
        expr: max by (job, node) (o2cb_node_suspected) == 1
        labels:
          severity: warning
        annotations:
          summary: 'The node {{ $labels.node }} is silent, and has not been switched off'
          fix: 'Run o2cb_ctl status on another node'

      - alert: O2CBFenceDeviceFailed
        expr: o2cb_fence_device_state{state="failed"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot switch the node {{ $labels.node }} off, so a failover can take the dead time'
          fix: 'Run o2cb_ctl fence --test {{ $labels.node }} on {{ $labels.instance }}'

      - alert: O2CBWatchdogFencingFailed
        expr: o2cb_watchdog_fencing_problem == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} reports that watchdog fencing does not cover a node, so a failover can take the dead time'
          fix: 'Run o2cb_ctl status on {{ $labels.instance }}'

      - alert: O2CBFenceSettingDiffers
        expr: max by (job) (o2cb_fence_after_seconds) != min by (job) (o2cb_fence_after_seconds)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'O2CB_FENCE_AFTER differs between the nodes'
          fix: 'Run o2cb_ctl doctor on each node, and set the value with o2cb_ctl configure'

      - alert: O2CBNodeDown
        expr: max by (job, node) (o2cb_node_live) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.node }} has no heartbeat: it is down, offline, or has nothing mounted'
          fix: 'Run o2cb_ctl why {{ $labels.node }} on another node'

      - alert: O2CBOffline
        expr: o2cb_online == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'No cluster is online on {{ $labels.instance }}'
          fix: 'Run o2cb_ctl doctor on {{ $labels.instance }}'

      - alert: O2CBGroupDown
        expr: max by (job, group) (o2cb_group_health) == 2
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The group {{ $labels.group }} of clinit is down'
          fix: 'Run clstat on a node of the cluster'

      - alert: O2CBGroupDegraded
        expr: max by (job, group) (o2cb_group_health) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The group {{ $labels.group }} of clinit is degraded'
          fix: 'Run clstat on a node of the cluster'

      - alert: O2CBNoStandby
        expr: max by (job, group) (o2cb_group_standbys) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'No node could take the group {{ $labels.group }} over'
          fix: 'Run o2cb_ctl status on a node of the cluster'

      # A fixed number of days would always fire for a short-lived certificate.
      - alert: O2CBCertificateExpiry
        expr: o2cb_clnbd_certificate_expiry_timestamp_seconds and o2cb_clnbd_certificate_warning == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A certificate of the clnbd {{ $labels.kind }} {{ $labels.id }} on {{ $labels.instance }} expires soon or is not valid. Its expiry: {{ $value | humanizeTimestamp }}'
          fix: 'Run clnbd status there. Replace the certificate that it names, and run clnbd start'

      - alert: O2CBTimeoutsDiffer
        expr: max by (job) (o2cb_dead_time_seconds) != min by (job) (o2cb_dead_time_seconds)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Nodes have different values of O2CB_HEARTBEAT_THRESHOLD, so no node can join'
          fix: 'Run o2cb_ctl status on one of them: it names the node'

      - alert: O2CBInterrupted
        expr: o2cb_interrupted == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A change of the cluster was cut short on {{ $labels.instance }}'
          fix: 'Run o2cb_ctl apply there to complete it'

      - alert: O2CBUnsavedValues
        expr: o2cb_unsaved_values > 0
        for: 1d
        labels:
          severity: info
        annotations:
          summary: 'The next start of {{ $labels.instance }} forgets {{ $value }} values that were set by hand'
          fix: 'Run o2cb_ctl status --details there: it names the settings that keep them'

      - alert: O2CBKernelFault
        expr: o2cb_kernel_faults > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'The kernel of {{ $labels.instance }} has a fault that can hang or reset this cluster'
          fix: 'Run o2cb_ctl doctor there'
