# Installs jobs.cron on each host, with its jobs wrapped in lockrun. Each host needs lockrun, and [backends.prod] in its
# configuration file.
#
# Generate jobs.cron once with:
#     lockrun crontab --adopt -b prod --prefix shop/ --timeout 1h --keep-output 16KB --system /etc/cron.d/shop
# The play fails before modifying a host if lockrun warns about a job, or refuses the file: for example, because a job's
# key appears to have changed, or because cron_file has an unlocked job that never came from jobs.cron.
# lockrun keeps a copy of each file that it replaces.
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
    - name: Compare the jobs with the installed ones
      ansible.builtin.command:
        argv: [lockrun, crontab, --apply, --print, --system, "-", --to, "{{ cron_file }}"]
        stdin: "{{ lookup('ansible.builtin.template', 'jobs.cron') }}"
      register: compared
      changed_when: false
      check_mode: false
      failed_when: "compared.rc != 0 or 'lockrun: warning:' in compared.stderr" # resolve each warning in jobs.cron

    - name: List what changes
      ansible.builtin.debug:
        var: compared.stdout_lines

    # Apply on every play, so that a store that was down or has been replaced learns the schedules.
    - name: Install them
      ansible.builtin.command:
        argv: [lockrun, crontab, --apply, --system, "-", --to, "{{ cron_file }}"]
        stdin: "{{ lookup('ansible.builtin.template', 'jobs.cron') }}"
      register: applied
      changed_when: applied.stdout != 'nothing changes'

    # lockrun exits 0 if it has installed the file but cannot record the schedules in the store.
    - name: Show lockrun's messages
      ansible.builtin.debug:
        var: applied.stderr_lines
      when: applied.stderr | default('') != ''
