# Alerts for jobs that run under lockrun. Load them with
#
#     rule_files: [lockrun.rules.yml]
#
# and scrape "lockrun serve", which covers every host that shares the store (see docs/monitoring.md). Runs that could not reach
# any store are not counted; LockrunUnhealthy catches those.
#
# The rules avoid two kinds of false alert. A failed scrape immediately marks a series as stale, so the rules look back for
# its last sample. A count derived from the history decreases when old runs expire, which increase() would treat as a counter
# reset.
groups:
  # Optional per-job thresholds. LockrunUnhealthy works without them.
  - name: lockrun-expectations
    rules:
      # Maximum time between successes, allowing for one failed run.
      # For your own jobs, omit the "and ..." clause, so that an alert also fires if the job never runs.
      - record: lockrun:expected_interval_seconds
        expr: vector(7200) and on () last_over_time({__name__=~"lockrun_.+", key="order-reconcile"}[5m])
        labels: {key: order-reconcile}
      # Maximum time a run should hold its lease, averaged over an hour. Other jobs get 30 minutes.
      - record: lockrun:hold_bound_seconds
        expr: vector(2700)
        labels: {key: order-reconcile}

  - name: lockrun
    rules:
      # This series exists for ten minutes after Prometheus first sees an unsuccessful run of the key.
      #
      # "lockrun serve" and "lockrun metrics" export the end time of the latest such run. The run counts as new unless an
      # instance has already reported it or it is over a day old, so the first scrape of a store alerts once for the past day.
      - record: lockrun:recent_trouble
        expr: |
          max by (key, outcome) (max_over_time(lockrun_last_run_timestamp_seconds{outcome!~"succeeded|skipped|done"}[10m])) > time() - 86400
            unless max by (key, outcome) (max_over_time(lockrun_last_run_timestamp_seconds{outcome!~"succeeded|skipped|done"}[10m]))
              <= max by (key, outcome) (max_over_time(lockrun_last_run_timestamp_seconds{outcome!~"succeeded|skipped|done"}[1d] offset 10m))
        labels: {known_by: time}

      # Metrics files and earlier releases export only counters. A run is new if its counter has increased or first appears
      # above 0.
      - record: lockrun:recent_trouble
        expr: |
          max by (key, outcome) (
            (
              lockrun_runs_total{outcome!~"succeeded|skipped|done"} > min_over_time(lockrun_runs_total{outcome!~"succeeded|skipped|done"}[10m])
                or last_over_time(lockrun_runs_total{outcome!~"succeeded|skipped|done"}[5m]) > 0
                  unless last_over_time(lockrun_runs_total{outcome!~"succeeded|skipped|done"}[5m])
                    <= last_over_time(lockrun_runs_total{outcome!~"succeeded|skipped|done"}[1d] offset 10m)
            )
              unless last_over_time(lockrun_last_run_timestamp_seconds[5m])
          )
        labels: {known_by: count}

      - alert: LockrunUnhealthy
        expr: min by (key) (last_over_time(lockrun_job_healthy[5m])) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.key }}: the job has failed, had a duplicate, is late or is slow'
          description: 'Run lockrun check for details and remedies.'

      - alert: LockrunDuplicate
        # A frequent job succeeds again before LockrunUnhealthy can fire. This alert fires for ten minutes when Prometheus
        # first sees a duplicate that is under a day old.
        expr: |
          max by (key) (max_over_time(lockrun_last_duplicate_timestamp_seconds[10m])) > time() - 86400
            unless max by (key) (max_over_time(lockrun_last_duplicate_timestamp_seconds[10m]))
              <= max by (key) (max_over_time(lockrun_last_duplicate_timestamp_seconds[1d] offset 10m))
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.key }}: two runs were granted the lock, so work may have been done twice'
          description: 'Run lockrun history {{ $labels.key }} to see both runs, and lockrun doctor to find out whether the store can lose data.'

      - alert: LockrunPaused
        # A paused job counts as healthy, so no other alert detects a forgotten pause.
        expr: max by (key) (last_over_time(lockrun_paused[5m])) == 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: the job has been paused for six hours'
          description: 'Run lockrun status {{ $labels.key }} to see who paused the job and why, and lockrun resume to end the pause.'

      - alert: LockrunFewerHosts
        # The alert resolves after a day, so that hosts can be retired. A short drain does not trigger it.
        expr: max by (key) (last_over_time(lockrun_job_hosts[5m])) < max by (key) (max_over_time(lockrun_job_hosts[1d]))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: the number of hosts that can run the job has dropped to {{ $value }}'
          description: 'Run lockrun hosts to see which hosts are silent or drained. Remove a retired host with lockrun forget --host NAME.'

      - alert: LockrunMissedTicks
        # The count decreases when --catch-up runs a missed tick, and when old gaps expire from the history.
        expr: max by (key) (last_over_time(lockrun_missed_ticks[5m]) - min_over_time(lockrun_missed_ticks[1h])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: the job missed {{ $value }} of its scheduled runs'
          description: 'List the missed runs with lockrun history --outcome missed {{ $labels.key }}. If the job takes its date from the clock, a retry on a later day processes the wrong date. Otherwise, start one with lockrun retry KEY --run-id TIME.'

      - alert: LockrunUnresolved
        # The delay leaves time for a host to report a success after an outage of the store.
        expr: max by (key) (last_over_time(lockrun_unresolved_runs[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: {{ $value }} of its runs may be incomplete and will not be retried automatically'
          description: 'lockrun check lists each unresolved run, with the commands to retry it or mark it as done.'

      - alert: LockrunContention
        # Skips are not counted when hosts start the same run concurrently. --metrics-file cannot distinguish those skips, so
        # it counts all of them.
        expr: |
          (
            sum by (key) (increase(lockrun_blocked_total[5m]))
              or sum by (key) (increase(lockrun_runs_total{outcome="skipped"}[5m]))
          )
            / (sum by (key) (increase(lockrun_runs_total[5m])) > 0) > 0.05
            unless on (key) (resets(lockrun_blocked_total[5m]) > 0 or resets(lockrun_runs_total{outcome="skipped"}[5m]) > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: {{ $value | humanizePercentage }} of runs are skipped because the lock is held'
          description: 'The job takes longer than the interval between its runs. Run lockrun history --outcome skipped {{ $labels.key }} to see who held the lock.'

      - alert: LockrunHeldTooLong
        expr: |
          (
            sum by (key) (rate(lockrun_hold_duration_seconds_sum[1h]))
              / (sum by (key) (rate(lockrun_hold_duration_seconds_count[1h])) > 0)
          ) > on (key) group_left () (
            lockrun:hold_bound_seconds
              or on (key) (1800 + 0 * sum by (key) (rate(lockrun_hold_duration_seconds_count[1h])))
          )
            unless on (key) resets(lockrun_hold_duration_seconds_sum[1h]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: a run holds the lease for {{ $value | humanizeDuration }} on average'
          description: 'Compare recent run times in lockrun history {{ $labels.key }}, and check the TTL with lockrun doctor --key {{ $labels.key }}.'

      - alert: LockrunUnlocked
        expr: count by (key) (lockrun:recent_trouble{outcome="unlocked"})
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: an operator forcibly released the lease'
          description: 'Run lockrun history --outcome unlocked {{ $labels.key }} to see who released the lease.'

      - alert: LockrunLeaseLost
        expr: count by (key) (lockrun:recent_trouble{outcome="lost"})
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.key }}: a run lost its lease and was stopped'
          description: 'The job may have left incomplete work. Run lockrun history --outcome lost {{ $labels.key }} to see which run lost its lease and why.'

      - alert: LockrunCrashed
        expr: count by (key) (lockrun:recent_trouble{outcome="crashed"})
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.key }}: a run disappeared without releasing its lease'
          description: 'lockrun or its host either crashed or lost contact with the store, so the job may have left incomplete work. Run lockrun history --outcome crashed {{ $labels.key }} to find the host.'

      - alert: LockrunTakeover
        # In a metrics file, a counter that first appears above 0 indicates a new event. If lockrun_held is also present, the
        # initial value comes from the history that "lockrun serve" has just loaded.
        expr: |
          sum by (key) (
            lockrun_takeovers_total > min_over_time(lockrun_takeovers_total[10m])
              or lockrun_takeovers_total > last_over_time(lockrun_takeovers_total[1d] offset 10m)
              or lockrun_takeovers_total > 0 unless last_over_time(lockrun_takeovers_total[1d] offset 10m) unless lockrun_held
          )
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: another run took over after a crash'
          description: 'The crashed run may have left incomplete work. The run that took over has a LOCKRUN_ATTEMPT greater than 1.'

      - alert: LockrunFailed
        # Exclude a service that another host has taken over: it is healthy and running, although its last exit code is not 0.
        expr: |
          count by (key) (lockrun:recent_trouble{outcome=~"failed|timeout|not-started"})
            unless on (key) (
              last_over_time(lockrun_last_exit_code[10m]) != 0
                and last_over_time(lockrun_job_healthy[10m]) == 1 and last_over_time(lockrun_held[10m]) > 0
            )
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: a run failed'
          description: 'Run lockrun history --outcome failed,timeout,not-started {{ $labels.key }} to see the exit code.'

      - alert: LockrunUnavailable
        expr: count by (key) (lockrun:recent_trouble{outcome="unavailable"})
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.key }}: a run did not start because the store was unavailable'
          description: 'Run lockrun doctor on the affected host.'

      - alert: LockrunNoSuccess
        expr: |
          time() - max by (key) (last_over_time(lockrun_last_success_timestamp_seconds[5m]))
            > on (key) group_left () lockrun:expected_interval_seconds
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.key }}: no success for {{ $value | humanizeDuration }}'
          description: 'Run lockrun history {{ $labels.key }} to see recent runs, and lockrun status {{ $labels.key }} to see whether the job is paused.'

      - alert: LockrunNeverSucceeded
        expr: lockrun:expected_interval_seconds unless on (key) lockrun_last_success_timestamp_seconds
        for: 2h
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.key }}: no successful run has been recorded'
          description: 'Either the job has never succeeded, or Prometheus is not receiving metrics from its store.'

      - alert: LockrunWaitersQueueing
        expr: max by (key) (lockrun_waiters) > 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: {{ $value }} runs are waiting for the lease'
          description: 'Run lockrun status {{ $labels.key }} to see who holds the lease.'

      - alert: LockrunMetricsMissing
        expr: absent(lockrun_runs_total)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Prometheus is not receiving any lockrun metrics'
          description: 'Job failures will go unnoticed until the metrics return. Check the scrape target.'

      # These events are not recorded in the store, so the alerts require --metrics-file or --pushgateway.
      - alert: LockrunReleaseFailed
        expr: |
          sum by (key) (increase(lockrun_release_failures_total[10m])) > 0
            or sum by (key) (lockrun_release_failures_total > 0
                 unless lockrun_release_failures_total <= last_over_time(lockrun_release_failures_total[1d] offset 10m))
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: a lease could not be released'
          description: 'Runs are skipped until the lease expires, which takes at most one TTL. Check the store with lockrun doctor.'

      - alert: LockrunRenewalsFail
        expr: sum by (key) (increase(lockrun_renew_failures_total[10m])) > 3
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.key }}: lease renewals are failing'
          description: 'If renewals keep failing, lockrun stops the job. Check the store with lockrun doctor --key {{ $labels.key }}.'

      - alert: LockrunFallback
        expr: |
          sum by (key) (increase(lockrun_fallbacks_total[10m])) > 0
            or sum by (key) (lockrun_fallbacks_total > 0
                 unless lockrun_fallbacks_total <= last_over_time(lockrun_fallbacks_total[1d] offset 10m))
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.key }}: runs use the fallback store'
          description: 'The fallback store provides no fencing token, and hosts that do not share it can run the job concurrently. Run lockrun doctor on the affected host.'
