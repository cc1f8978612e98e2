# Installs jobs.cron on each host, with its jobs under locks. Each host needs lockrun, and [backends.prod] in its config file.
#
# Make jobs.cron once, with:
#     lockrun crontab --adopt -b prod --prefix shop/ --timeout 1h --keep-output 16KB --system /etc/cron.d/shop
# The play stops before it changes a host if a job seems to change its key.
#
# Do not convert a crontab that Ansible's cron module writes: the next play would remove the locks.
- name: Run each job on one host
  hosts: all
  become: true
  gather_facts: false
  vars:
    app_user: shop
    app_folder: /srv/shop
    cron_file: /etc/cron.d/shop

  tasks:
    - name: Put the jobs under locks
      ansible.builtin.command:
        cmd: lockrun crontab --apply --system -
        stdin: "{{ lookup('ansible.builtin.template', 'jobs.cron') }}"
      register: locked
      changed_when: false
      check_mode: false
      failed_when: "locked.rc != 0 or 'lockrun: warning:' in locked.stderr" # answer each warning in jobs.cron

    - name: Install them
      ansible.builtin.copy:
        dest: "{{ cron_file }}"
        content: |
          # Ansible managed
          {{ locked.stdout }}
        mode: "0644"
