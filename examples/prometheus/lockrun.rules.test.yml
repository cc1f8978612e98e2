# promtool test rules lockrun.rules.test.yml
#
# Each alert has a case in which it fires and one in which it must not.
rule_files: [lockrun.rules.yml]
evaluation_interval: 1m

tests:
  - name: "one run in ten is skipped, for long enough, in a metrics file"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="succeeded"}', values: '0+9x30'}
      - {series: 'lockrun_runs_total{key="k", outcome="skipped"}', values: '0+1x30'}
    alert_rule_test:
      - {eval_time: 4m, alertname: LockrunContention, exp_alerts: []}
      - eval_time: 10m
        alertname: LockrunContention
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: 10% of runs are skipped because the lock is held'
              description: 'The job takes longer than the interval between its runs. Run lockrun history --outcome skipped k to see who held the lock.'

  - name: "one run in a hundred is skipped"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="succeeded"}', values: '0+99x30'}
      - {series: 'lockrun_runs_total{key="k", outcome="skipped"}', values: '0+1x30'}
      - {series: 'lockrun_blocked_total{key="k"}', values: '0+1x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LockrunContention, exp_alerts: []}

  - name: "a short burst of skips"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="succeeded"}', values: '0+1x40'}
      - {series: 'lockrun_runs_total{key="k", outcome="skipped"}', values: '0 0 5 5x40'}
      - {series: 'lockrun_blocked_total{key="k"}', values: '0 0 5 5x40'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunContention, exp_alerts: []}
      - {eval_time: 20m, alertname: LockrunContention, exp_alerts: []}

  - name: "three healthy hosts start each run"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="succeeded"}', values: '0+1x200'}
      - {series: 'lockrun_runs_total{key="k", outcome="skipped"}', values: '0+2x200'}
      - {series: 'lockrun_blocked_total{key="k"}', values: '0x200'}
      - {series: 'lockrun_job_healthy{key="k"}', values: '1x200'}
    promql_expr_test:
      - {eval_time: 3h, expr: ALERTS, exp_samples: []}

  - name: "a job that no rule names stops running"
    interval: 1m
    input_series:
      - {series: 'lockrun_job_healthy{key="k"}', values: '1x10 0x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunUnhealthy, exp_alerts: []}
      - eval_time: 1h
        alertname: LockrunUnhealthy
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: the job has failed, had a duplicate, is late or is slow'
              description: 'Run lockrun check for details and remedies.'

  - name: "a frequent job has two duplicates, and is healthy at every scrape"
    interval: 1m
    input_series:
      - {series: 'lockrun_job_healthy{key="k"}', values: '1x120'}
      - {series: 'lockrun_last_duplicate_timestamp_seconds{key="k"}', values: '_x5 290x54 3590x60'}
      - {series: 'lockrun_last_duplicate_timestamp_seconds{key="old"}', values: '-90000x120'}
    alert_rule_test:
      - {eval_time: 4m, alertname: LockrunDuplicate, exp_alerts: []}
      - eval_time: 6m
        alertname: LockrunDuplicate
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: two runs were granted the lock, so work may have been done twice'
              description: 'Run lockrun history k to see both runs, and lockrun doctor to find out whether the store can lose data.'
      - {eval_time: 16m, alertname: LockrunDuplicate, exp_alerts: []}
      - {eval_time: 2h, alertname: LockrunDuplicate, exp_alerts: []}
    promql_expr_test:
      - {eval_time: 61m, expr: 'count(ALERTS{alertname="LockrunDuplicate"})', exp_samples: [{labels: '{}', value: 1}]}

  - name: "runs of 2000 s, without a bound of their own: 1800 s"
    interval: 1m
    input_series:
      - {series: 'lockrun_hold_duration_seconds_sum{key="k"}', values: '0+2000.5x60'}
      - {series: 'lockrun_hold_duration_seconds_count{key="k"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 2m, alertname: LockrunHeldTooLong, exp_alerts: []}
      - eval_time: 20m
        alertname: LockrunHeldTooLong
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: a run holds the lease for 33m 20s on average'
              description: 'Compare recent run times in lockrun history k, and check the TTL with lockrun doctor --key k.'

  - name: "runs of 1000 s, and of 2000 s where 2700 are allowed"
    interval: 1m
    input_series:
      - {series: 'lockrun_hold_duration_seconds_sum{key="k"}', values: '0+1000x60'}
      - {series: 'lockrun_hold_duration_seconds_count{key="k"}', values: '0+1x60'}
      - {series: 'lockrun_hold_duration_seconds_sum{key="order-reconcile"}', values: '0+2000x60'}
      - {series: 'lockrun_hold_duration_seconds_count{key="order-reconcile"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LockrunHeldTooLong, exp_alerts: []}

  - name: "runs of 3000 s where 2700 are allowed"
    interval: 1m
    input_series:
      - {series: 'lockrun_hold_duration_seconds_sum{key="order-reconcile"}', values: '0+3000.5x60'}
      - {series: 'lockrun_hold_duration_seconds_count{key="order-reconcile"}', values: '0+1x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: LockrunHeldTooLong
        exp_alerts:
          - exp_labels: {severity: warning, key: order-reconcile}
            exp_annotations:
              summary: 'order-reconcile: a run holds the lease for 50m 0s on average'
              description: 'Compare recent run times in lockrun history order-reconcile, and check the TTL with lockrun doctor --key order-reconcile.'

  - name: "LockrunUnlocked: one more"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="unlocked"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunUnlocked, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunUnlocked
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: an operator forcibly released the lease'
              description: 'Run lockrun history --outcome unlocked k to see who released the lease.'
      - {eval_time: 40m, alertname: LockrunUnlocked, exp_alerts: []}

  - name: "LockrunUnlocked: in the very first that is known of the key"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="unlocked"}', values: '_x20 1x60'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LockrunUnlocked, exp_alerts: []}
      - eval_time: 22m
        alertname: LockrunUnlocked
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: an operator forcibly released the lease'
              description: 'Run lockrun history --outcome unlocked k to see who released the lease.'
      - {eval_time: 45m, alertname: LockrunUnlocked, exp_alerts: []}

  - name: "LockrunUnlocked: many, long ago"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="unlocked"}', values: '7x60'}
      - {series: 'lockrun_runs_total{key="k", outcome="succeeded"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LockrunUnlocked, exp_alerts: []}

  - name: "LockrunLeaseLost: one more"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="lost"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunLeaseLost, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunLeaseLost
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: a run lost its lease and was stopped'
              description: 'The job may have left incomplete work. Run lockrun history --outcome lost k to see which run lost its lease and why.'
      - {eval_time: 40m, alertname: LockrunLeaseLost, exp_alerts: []}

  - name: "LockrunLeaseLost: in the very first that is known of the key"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="lost"}', values: '_x20 1x60'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LockrunLeaseLost, exp_alerts: []}
      - eval_time: 22m
        alertname: LockrunLeaseLost
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: a run lost its lease and was stopped'
              description: 'The job may have left incomplete work. Run lockrun history --outcome lost k to see which run lost its lease and why.'
      - {eval_time: 45m, alertname: LockrunLeaseLost, exp_alerts: []}

  - name: "LockrunLeaseLost: many, long ago"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="lost"}', values: '7x60'}
      - {series: 'lockrun_runs_total{key="k", outcome="skipped"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LockrunLeaseLost, exp_alerts: []}

  - name: "LockrunCrashed: one more"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="crashed"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunCrashed, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunCrashed
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: a run disappeared without releasing its lease'
              description: 'lockrun or its host either crashed or lost contact with the store, so the job may have left incomplete work. Run lockrun history --outcome crashed k to find the host.'
      - {eval_time: 40m, alertname: LockrunCrashed, exp_alerts: []}

  - name: "LockrunCrashed: in the very first that is known of the key"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="crashed"}', values: '_x20 1x60'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LockrunCrashed, exp_alerts: []}
      - eval_time: 22m
        alertname: LockrunCrashed
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: a run disappeared without releasing its lease'
              description: 'lockrun or its host either crashed or lost contact with the store, so the job may have left incomplete work. Run lockrun history --outcome crashed k to find the host.'
      - {eval_time: 45m, alertname: LockrunCrashed, exp_alerts: []}

  - name: "LockrunCrashed: many, long ago"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="crashed"}', values: '7x60'}
      - {series: 'lockrun_runs_total{key="k", outcome="failed"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LockrunCrashed, exp_alerts: []}

  - name: "LockrunTakeover: one more"
    interval: 1m
    input_series:
      - {series: 'lockrun_takeovers_total{key="k"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunTakeover, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunTakeover
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: another run took over after a crash'
              description: 'The crashed run may have left incomplete work. The run that took over has a LOCKRUN_ATTEMPT greater than 1.'
      - {eval_time: 40m, alertname: LockrunTakeover, exp_alerts: []}

  - name: "LockrunTakeover: in the very first that is known of the key"
    interval: 1m
    input_series:
      - {series: 'lockrun_takeovers_total{key="k"}', values: '_x20 1x60'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LockrunTakeover, exp_alerts: []}
      - eval_time: 22m
        alertname: LockrunTakeover
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: another run took over after a crash'
              description: 'The crashed run may have left incomplete work. The run that took over has a LOCKRUN_ATTEMPT greater than 1.'
      - {eval_time: 45m, alertname: LockrunTakeover, exp_alerts: []}

  - name: "LockrunTakeover: many, long ago"
    interval: 1m
    input_series:
      - {series: 'lockrun_takeovers_total{key="k"}', values: '7x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LockrunTakeover, exp_alerts: []}

  - name: "LockrunUnavailable: one more"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="unavailable"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunUnavailable, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: a run did not start because the store was unavailable'
              description: 'Run lockrun doctor on the affected host.'
      - {eval_time: 40m, alertname: LockrunUnavailable, exp_alerts: []}

  - name: "LockrunUnavailable: in the very first that is known of the key"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="unavailable"}', values: '_x20 1x60'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LockrunUnavailable, exp_alerts: []}
      - eval_time: 22m
        alertname: LockrunUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: a run did not start because the store was unavailable'
              description: 'Run lockrun doctor on the affected host.'
      - {eval_time: 45m, alertname: LockrunUnavailable, exp_alerts: []}

  - name: "LockrunUnavailable: many, long ago"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="unavailable"}', values: '7x60'}
      - {series: 'lockrun_runs_total{key="k", outcome="skipped"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LockrunUnavailable, exp_alerts: []}

  - name: "LockrunFailed: one more"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="failed"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunFailed, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunFailed
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: a run failed'
              description: 'Run lockrun history --outcome failed,timeout,not-started k to see the exit code.'
      - {eval_time: 40m, alertname: LockrunFailed, exp_alerts: []}

  - name: "LockrunFailed: in the very first that is known of the key"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="failed"}', values: '_x20 1x60'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LockrunFailed, exp_alerts: []}
      - eval_time: 22m
        alertname: LockrunFailed
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: a run failed'
              description: 'Run lockrun history --outcome failed,timeout,not-started k to see the exit code.'
      - {eval_time: 45m, alertname: LockrunFailed, exp_alerts: []}

  - name: "LockrunFailed: a service that was handed over, and a job that failed and runs again"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="service", outcome="failed"}', values: '0x10 1x60'}
      - {series: 'lockrun_last_exit_code{key="service"}', values: '_x11 143x60'}
      - {series: 'lockrun_held{key="service"}', values: '1x70'}
      - {series: 'lockrun_job_healthy{key="service"}', values: '1x70'}
      - {series: 'lockrun_runs_total{key="k", outcome="failed"}', values: '0x10 1x60'}
      - {series: 'lockrun_last_exit_code{key="k"}', values: '0x10 3x1 0x58'}
      - {series: 'lockrun_held{key="k"}', values: '1x70'}
      - {series: 'lockrun_job_healthy{key="k"}', values: '1x10 0x1 1x58'}
    alert_rule_test:
      - eval_time: 12m
        alertname: LockrunFailed
        exp_alerts: &onlyK
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: a run failed'
              description: 'Run lockrun history --outcome failed,timeout,not-started k to see the exit code.'
      - {eval_time: 15m, alertname: LockrunFailed, exp_alerts: *onlyK}

  - name: "LockrunFailed: many, long ago"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="failed"}', values: '7x60'}
      - {series: 'lockrun_runs_total{key="k", outcome="done"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LockrunFailed, exp_alerts: []}

  - name: "LockrunFailed: one more"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="timeout"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunFailed, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunFailed
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: a run failed'
              description: 'Run lockrun history --outcome failed,timeout,not-started k to see the exit code.'
      - {eval_time: 40m, alertname: LockrunFailed, exp_alerts: []}

  - name: "LockrunFailed: in the very first that is known of the key"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="timeout"}', values: '_x20 1x60'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LockrunFailed, exp_alerts: []}
      - eval_time: 22m
        alertname: LockrunFailed
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: a run failed'
              description: 'Run lockrun history --outcome failed,timeout,not-started k to see the exit code.'
      - {eval_time: 45m, alertname: LockrunFailed, exp_alerts: []}

  - name: "LockrunFailed: many, long ago"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="timeout"}', values: '7x60'}
      - {series: 'lockrun_runs_total{key="k", outcome="done"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LockrunFailed, exp_alerts: []}

  - name: "LockrunFailed: one more"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="not-started"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunFailed, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunFailed
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: a run failed'
              description: 'Run lockrun history --outcome failed,timeout,not-started k to see the exit code.'
      - {eval_time: 40m, alertname: LockrunFailed, exp_alerts: []}

  - name: "LockrunFailed: in the very first that is known of the key"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="not-started"}', values: '_x20 1x60'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LockrunFailed, exp_alerts: []}
      - eval_time: 22m
        alertname: LockrunFailed
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: a run failed'
              description: 'Run lockrun history --outcome failed,timeout,not-started k to see the exit code.'
      - {eval_time: 45m, alertname: LockrunFailed, exp_alerts: []}

  - name: "LockrunFailed: many, long ago"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="not-started"}', values: '7x60'}
      - {series: 'lockrun_runs_total{key="k", outcome="done"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LockrunFailed, exp_alerts: []}

  - name: "an event is told once, however many hosts are scraped"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="lost", instance="a"}', values: '0x10 1x60'}
      - {series: 'lockrun_runs_total{key="k", outcome="lost", instance="b"}', values: '3x70'}
    alert_rule_test:
      - eval_time: 12m
        alertname: LockrunLeaseLost
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: a run lost its lease and was stopped'
              description: 'The job may have left incomplete work. Run lockrun history --outcome lost k to see which run lost its lease and why.'

  - name: "the last success was at the beginning, and is expected every two hours"
    interval: 1m
    input_series:
      - {series: 'lockrun_last_success_timestamp_seconds{key="order-reconcile"}', values: '0x300'}
      - {series: 'lockrun_last_success_timestamp_seconds{key="unexpected"}', values: '0x300'}
    alert_rule_test:
      - {eval_time: 119m, alertname: LockrunNoSuccess, exp_alerts: []}
      - eval_time: 3h
        alertname: LockrunNoSuccess
        exp_alerts:
          - exp_labels: {severity: critical, key: order-reconcile}
            exp_annotations:
              summary: 'order-reconcile: no success for 3h 0m 0s'
              description: 'Run lockrun history order-reconcile to see recent runs, and lockrun status order-reconcile to see whether the job is paused.'
      - {eval_time: 4h, alertname: LockrunNeverSucceeded, exp_alerts: []}

  - name: "it succeeds each hour"
    interval: 1m
    input_series:
      - {series: 'lockrun_last_success_timestamp_seconds{key="order-reconcile"}', values: '0x59 3600x59 7200x59 10800x59'}
    alert_rule_test:
      - {eval_time: 3h, alertname: LockrunNoSuccess, exp_alerts: []}

  - name: "one of two hosts succeeds"
    interval: 1m
    input_series:
      - {series: 'lockrun_last_success_timestamp_seconds{key="order-reconcile", instance="a"}', values: '0x300'}
      - {series: 'lockrun_last_success_timestamp_seconds{key="order-reconcile", instance="b"}', values: '0x99 6000x300'}
    alert_rule_test:
      - {eval_time: 3h, alertname: LockrunNoSuccess, exp_alerts: []}

  - name: "a job that is expected only ever fails"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="order-reconcile", outcome="failed"}', values: '0+1x300'}
    alert_rule_test:
      - {eval_time: 90m, alertname: LockrunNeverSucceeded, exp_alerts: []}
      - eval_time: 3h
        alertname: LockrunNeverSucceeded
        exp_alerts:
          - exp_labels: {severity: critical, key: order-reconcile}
            exp_annotations:
              summary: 'order-reconcile: no successful run has been recorded'
              description: 'Either the job has never succeeded, or Prometheus is not receiving metrics from its store.'

  - name: "five wait for long"
    interval: 1m
    input_series:
      - {series: 'lockrun_waiters{key="k"}', values: '5x30'}
    alert_rule_test:
      - {eval_time: 4m, alertname: LockrunWaitersQueueing, exp_alerts: []}
      - eval_time: 10m
        alertname: LockrunWaitersQueueing
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: 5 runs are waiting for the lease'
              description: 'Run lockrun status k to see who holds the lease.'

  - name: "two wait for long, five for a moment"
    interval: 1m
    input_series:
      - {series: 'lockrun_waiters{key="k"}', values: '2x5 5x2 2x30'}
    alert_rule_test:
      - {eval_time: 7m, alertname: LockrunWaitersQueueing, exp_alerts: []}
      - {eval_time: 20m, alertname: LockrunWaitersQueueing, exp_alerts: []}

  - name: "metrics stop coming"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="succeeded"}', values: '1x10 _x40'}
    alert_rule_test:
      - {eval_time: 10m, alertname: LockrunMetricsMissing, exp_alerts: []}
      - eval_time: 40m
        alertname: LockrunMetricsMissing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: 'Prometheus is not receiving any lockrun metrics'
              description: 'Job failures will go unnoticed until the metrics return. Check the scrape target.'

  - name: "LockrunReleaseFailed: one more"
    interval: 1m
    input_series:
      - {series: 'lockrun_release_failures_total{key="k"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunReleaseFailed, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunReleaseFailed
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: a lease could not be released'
              description: 'Runs are skipped until the lease expires, which takes at most one TTL. Check the store with lockrun doctor.'
      - {eval_time: 40m, alertname: LockrunReleaseFailed, exp_alerts: []}

  - name: "LockrunReleaseFailed: in the very first that is known of the key"
    interval: 1m
    input_series:
      - {series: 'lockrun_release_failures_total{key="k"}', values: '_x20 1x60'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LockrunReleaseFailed, exp_alerts: []}
      - eval_time: 22m
        alertname: LockrunReleaseFailed
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: a lease could not be released'
              description: 'Runs are skipped until the lease expires, which takes at most one TTL. Check the store with lockrun doctor.'
      - {eval_time: 45m, alertname: LockrunReleaseFailed, exp_alerts: []}

  - name: "LockrunReleaseFailed: many, long ago"
    interval: 1m
    input_series:
      - {series: 'lockrun_release_failures_total{key="k"}', values: '7x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LockrunReleaseFailed, exp_alerts: []}

  - name: "LockrunFallback: one more"
    interval: 1m
    input_series:
      - {series: 'lockrun_fallbacks_total{key="k"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunFallback, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunFallback
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: runs use the fallback store'
              description: 'The fallback store provides no fencing token, and hosts that do not share it can run the job concurrently. Run lockrun doctor on the affected host.'
      - {eval_time: 40m, alertname: LockrunFallback, exp_alerts: []}

  - name: "LockrunFallback: in the very first that is known of the key"
    interval: 1m
    input_series:
      - {series: 'lockrun_fallbacks_total{key="k"}', values: '_x20 1x60'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LockrunFallback, exp_alerts: []}
      - eval_time: 22m
        alertname: LockrunFallback
        exp_alerts:
          - exp_labels: {severity: critical, key: k}
            exp_annotations:
              summary: 'k: runs use the fallback store'
              description: 'The fallback store provides no fencing token, and hosts that do not share it can run the job concurrently. Run lockrun doctor on the affected host.'
      - {eval_time: 45m, alertname: LockrunFallback, exp_alerts: []}

  - name: "LockrunFallback: many, long ago"
    interval: 1m
    input_series:
      - {series: 'lockrun_fallbacks_total{key="k"}', values: '7x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LockrunFallback, exp_alerts: []}

  - name: "five renewals in a row fail"
    interval: 1m
    input_series:
      - {series: 'lockrun_renew_failures_total{key="k"}', values: '0x10 5x60'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LockrunRenewalsFail, exp_alerts: []}
      - eval_time: 12m
        alertname: LockrunRenewalsFail
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: lease renewals are failing'
              description: 'If renewals keep failing, lockrun stops the job. Check the store with lockrun doctor --key k.'
      - {eval_time: 40m, alertname: LockrunRenewalsFail, exp_alerts: []}

  - name: "one renewal fails"
    interval: 1m
    input_series:
      - {series: 'lockrun_renew_failures_total{key="k"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 12m, alertname: LockrunRenewalsFail, exp_alerts: []}

  - name: "a missed scrape, and an outage of an hour, bring back no old run"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="crashed"}', values: &gaps '2x30 stale 2x30 stale _x60 2x30'}
      - {series: 'lockrun_runs_total{key="k", outcome="lost"}', values: *gaps}
      - {series: 'lockrun_runs_total{key="k", outcome="failed"}', values: *gaps}
      - {series: 'lockrun_runs_total{key="k", outcome="unlocked"}', values: *gaps}
      - {series: 'lockrun_runs_total{key="k", outcome="unavailable"}', values: *gaps}
      - {series: 'lockrun_takeovers_total{key="k"}', values: *gaps}
      - {series: 'lockrun_fallbacks_total{key="k"}', values: *gaps}
      - {series: 'lockrun_release_failures_total{key="k"}', values: *gaps}
      - {series: 'lockrun_last_run_timestamp_seconds{key="timed", outcome="crashed"}', values: *gaps}
    promql_expr_test:
      - {eval_time: 150m, expr: 'count_over_time(ALERTS{alertname!="LockrunMetricsMissing"}[135m])', exp_samples: []}

  - name: "a missed scrape does not end an alert, to raise it again"
    interval: 1m
    input_series:
      - {series: 'lockrun_job_healthy{key="k"}', values: '0x199 stale 0x10'}
      - {series: 'lockrun_last_success_timestamp_seconds{key="order-reconcile"}', values: '0x199 stale 0x10'}
      - {series: 'lockrun_runs_total{key="k", outcome="lost"}', values: '0x196 1x2 stale 1x10'}
      - {series: 'lockrun_last_run_timestamp_seconds{key="k", outcome="crashed"}', values: '_x197 11800x2 stale 11800x10'}
    promql_expr_test:
      - eval_time: 200m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LockrunUnhealthy"}', value: 1}
          - {labels: '{alertname="LockrunNoSuccess"}', value: 1}
          - {labels: '{alertname="LockrunLeaseLost"}', value: 1}
          - {labels: '{alertname="LockrunCrashed"}', value: 1}

  - name: "a missed scrape does not make a failure of a service that was handed over"
    interval: 1m
    input_series:
      - {series: 'lockrun_last_run_timestamp_seconds{key="k", outcome="failed"}', values: '_x11 650x2 stale 650x20'}
      - {series: 'lockrun_last_exit_code{key="k"}', values: '_x11 143x2 stale 143x20'}
      - {series: 'lockrun_held{key="k"}', values: '1x13 stale 1x20'}
      - {series: 'lockrun_job_healthy{key="k"}', values: '1x13 stale 1x20'}
    alert_rule_test:
      - {eval_time: 14m, alertname: LockrunFailed, exp_alerts: []}

  - name: "a run that was lost during an outage is told afterwards"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="lost"}', values: '2x20 stale _x30 3x30'}
      - {series: 'lockrun_last_run_timestamp_seconds{key="k", outcome="crashed"}', values: '1x20 stale _x30 1500x30'}
    promql_expr_test:
      - eval_time: 55m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="LockrunLeaseLost"}', value: 1}
          - {labels: '{alertname="LockrunCrashed"}', value: 1}
      - {eval_time: 65m, expr: ALERTS, exp_samples: []}

  - name: "counts fall as old runs leave the history"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="failed"}', values: &falling '40x80 39-1x35'}
      - {series: 'lockrun_runs_total{key="k", outcome="crashed"}', values: *falling}
      - {series: 'lockrun_runs_total{key="k", outcome="skipped"}', values: *falling}
      - {series: 'lockrun_runs_total{key="k", outcome="succeeded"}', values: '0x80 1+1x35'}
      - {series: 'lockrun_takeovers_total{key="k"}', values: *falling}
      - {series: 'lockrun_blocked_total{key="k"}', values: *falling}
      - {series: 'lockrun_hold_duration_seconds_sum{key="k"}', values: '9000x80 8999-1x35'}
      - {series: 'lockrun_hold_duration_seconds_count{key="k"}', values: '80x116'}
      - {series: 'lockrun_hold_duration_seconds_sum{key="longer"}', values: '9000x80 9001+1x35'}
      - {series: 'lockrun_hold_duration_seconds_count{key="longer"}', values: '80x116'}
    promql_expr_test:
      - {eval_time: 115m, expr: 'count_over_time(ALERTS[100m])', exp_samples: []}

  - name: "serve starts again under another name, and reads more of the history"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="crashed", instance="old"}', values: '2x30 stale'}
      - {series: 'lockrun_last_run_timestamp_seconds{key="k", outcome="crashed", instance="old"}', values: '5x30 stale'}
      - {series: 'lockrun_takeovers_total{key="k", instance="old"}', values: '2x30 stale'}
      - {series: 'lockrun_held{key="k", instance="old"}', values: '0x30 stale'}
      - {series: 'lockrun_runs_total{key="k", outcome="crashed", instance="new"}', values: '_x32 3x30'}
      - {series: 'lockrun_last_run_timestamp_seconds{key="k", outcome="crashed", instance="new"}', values: '_x32 5x30'}
      - {series: 'lockrun_takeovers_total{key="k", instance="new"}', values: '_x32 3x30'}
      - {series: 'lockrun_held{key="k", instance="new"}', values: '_x32 0x30'}
    promql_expr_test:
      - {eval_time: 60m, expr: 'count_over_time(ALERTS{alertstate="firing"}[45m])', exp_samples: []}

  - name: "a crash of two days ago is not told at the first scrape"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="crashed"}', values: '1x10'}
      - {series: 'lockrun_last_run_timestamp_seconds{key="k", outcome="crashed"}', values: '-172800x10'}
    alert_rule_test:
      - {eval_time: 2m, alertname: LockrunCrashed, exp_alerts: []}

  - name: "a new failure pushes an old one out of the history"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="failed"}', values: '3x60'}
      - {series: 'lockrun_last_run_timestamp_seconds{key="k", outcome="failed"}', values: '1x29 1790x30'}
    alert_rule_test:
      - {eval_time: 29m, alertname: LockrunFailed, exp_alerts: []}
      - {eval_time: 30m, alertname: LockrunFailed, exp_alerts: *onlyK}
      - {eval_time: 41m, alertname: LockrunFailed, exp_alerts: []}

  - name: "a failure soon after a metrics file was started anew"
    interval: 1m
    input_series:
      - {series: 'lockrun_runs_total{key="k", outcome="failed"}', values: '5x30 0 1x30'}
    alert_rule_test:
      - {eval_time: 31m, alertname: LockrunFailed, exp_alerts: []}
      - {eval_time: 33m, alertname: LockrunFailed, exp_alerts: *onlyK}

  - name: "a pause is forgotten, and another is ended in time"
    interval: 2m
    input_series:
      - {series: 'lockrun_paused{key="k"}', values: '1x60 stale 1x125'}
      - {series: 'lockrun_paused{key="resumed"}', values: '1x120 0x65'}
    alert_rule_test:
      - {eval_time: 5h, alertname: LockrunPaused, exp_alerts: []}
      - eval_time: 6h5m
        alertname: LockrunPaused
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: the job has been paused for six hours'
              description: 'Run lockrun status k to see who paused the job and why, and lockrun resume to end the pause.'

  - name: "hosts go, and ticks are missed, made up for, or leave the history"
    interval: 1m
    input_series:
      - {series: 'lockrun_job_hosts{key="k"}', values: '3x10 1x70'}
      - {series: 'lockrun_job_hosts{key="rebooted"}', values: '3x10 2x15 3x55'}
      - {series: 'lockrun_job_hosts{key="new"}', values: '0x10 2x70'}
      - {series: 'lockrun_missed_ticks{key="k"}', values: '7x10 9x70'}
      - {series: 'lockrun_missed_ticks{key="caught-up"}', values: '0x10 2 2 0x68'}
      - {series: 'lockrun_missed_ticks{key="long-ago"}', values: '7x10 3x70'}
    alert_rule_test:
      - {eval_time: 10m, alertname: LockrunMissedTicks, exp_alerts: []}
      - eval_time: 17m
        alertname: LockrunMissedTicks
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: the job missed 2 of its scheduled runs'
              description: 'List the missed runs with lockrun history --outcome missed k. If the job takes its date from the clock, a retry on a later day processes the wrong date. Otherwise, start one with lockrun retry KEY --run-id TIME.'
      - {eval_time: 75m, alertname: LockrunMissedTicks, exp_alerts: []}
      - {eval_time: 30m, alertname: LockrunFewerHosts, exp_alerts: []}
      - eval_time: 45m
        alertname: LockrunFewerHosts
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: the number of hosts that can run the job has dropped to 1'
              description: 'Run lockrun hosts to see which hosts are silent or drained. Remove a retired host with lockrun forget --host NAME.'

  - name: "an unresolved run alerts across a missed scrape, until it is resolved"
    interval: 1m
    input_series:
      - {series: 'lockrun_unresolved_runs{key="k"}', values: '0x5 1x20 stale 1x20 0x10'}
      - {series: 'lockrun_unresolved_runs{key="reported-late"}', values: '0x25 1 1 0x30'}
    alert_rule_test:
      - eval_time: 27m
        alertname: LockrunUnresolved
        exp_alerts:
          - exp_labels: {severity: warning, key: k}
            exp_annotations:
              summary: 'k: 1 of its runs may be incomplete and will not be retried automatically'
              description: 'lockrun check lists each unresolved run, with the commands to retry it or mark it as done.'
      - {eval_time: 51m, alertname: LockrunUnresolved, exp_alerts: []}
