# SPDX-License-Identifier: Apache-2.0
---
# See "converge" in o2cb_ctl(8). The input and the output can contain passwords, so main.yml reports the failures.
# The filter bool would take y for false, although the check of the role's arguments accepts it as true.
- name: Run o2cb_ctl converge
  ansible.builtin.command:
    argv: ["{{ __o2cb_program.stdout | default('o2cb_ctl') }}", converge]
    stdin: >-
      {{ {
        'node': __o2cb_name | string,
        'desired': {
          'cluster': o2cb_cluster | string,
          'nodes': __o2cb_nodes | b64decode | from_json,
          'disk': o2cb_disk,
          'mount': o2cb_mount,
          'slots': o2cb_slots | int,
          'storage_fencing': none if o2cb_storage_fencing | default(none) is none else o2cb_storage_fencing is truthy(convert_bool=true),
          'fence_after': o2cb_fence_after | string,
          'fence_restart': none if o2cb_fence_restart | default(none) is none else o2cb_fence_restart is truthy(convert_bool=true),
          'watchdog_fencing': none if o2cb_watchdog_fencing | default(none) is none else o2cb_watchdog_fencing | string,
          'cltab': o2cb_cltab,
          'cltab_private': o2cb_cltab_private is truthy(convert_bool=true),
          'nfs_packages': o2cb_nfs_packages or none,
          'dry_run': __o2cb_check | bool
        },
        'previous': __o2cb_results | selectattr('stdout', 'defined') | map(attribute='stdout') | map('from_json') | list
      } | to_json }}
  register: __o2cb_round
  no_log: true
  check_mode: false
  changed_when: false
  failed_when: false

- name: Run the next round
  ansible.builtin.include_tasks: round.yml
  when:
    - not __o2cb_stopped | bool
    - __o2cb_final | length == 0
