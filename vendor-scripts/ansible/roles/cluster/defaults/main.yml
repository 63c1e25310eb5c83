# SPDX-License-Identifier: Apache-2.0
---
# meta/argument_specs.yml describes the variables.
o2cb_hosts: "{{ groups[o2cb_cluster] | default([]) }}"
o2cb_mount: /srv/data
o2cb_slots: 0
o2cb_package_file: ""
o2cb_package: o2cb
o2cb_cltab: ""
o2cb_cltab_private: false
o2cb_nfs_packages: {}
o2cb_fence_after: ""
