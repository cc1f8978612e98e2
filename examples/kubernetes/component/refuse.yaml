# Fails the build if lockrun would change a CronJob's behaviour, based on the annotations set by inspect.yaml and
# schedule.yaml.
#
# kustomize cannot print a custom message, but when a field path traverses a scalar, its error includes the path and the
# object's name. The first step therefore adds a scalar to the CronJob for each problem, and the second step traverses that
# scalar with a path whose text describes the remedy.
apiVersion: builtin
kind: ValueAddTransformer
metadata: {name: find-problems}
value: refused
targets:
  - fieldPath: lockrun/command
    selector: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: command=null}
  - fieldPath: lockrun/twice
    selector: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: earlierKey!=null}
  - fieldPath: lockrun/sidecar
    selector: {kind: CronJob, labelSelector: "lockrun notin (skip, first-container)", annotationSelector: secondContainer!=null}
  - fieldPath: lockrun/pods
    selector: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: "completions notin (null, 0, 1), completionMode!=Indexed"}
  - fieldPath: lockrun/pods
    selector: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: "completions=null, parallelism notin (null, 0, 1)"}
  - fieldPath: lockrun/schedule
    selector: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: "ticks=unclear, LOCKRUN_SCHEDULE=null"}
  - fieldPath: lockrun/days
    selector: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: "ticks=otherDays, LOCKRUN_SCHEDULE=null"}
  - fieldPath: lockrun/ttl
    selector: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: "LOCKRUN_TTL=own, LOCKRUN_WAIT=null"}
  - fieldPath: lockrun/windows
    selector: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: os=windows}
  - fieldPath: lockrun/windows
    selector: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: nodeOS=windows}
---
apiVersion: builtin
kind: PrefixTransformer
metadata: {name: refuse}
prefix: unused
fieldSpecs:
  - kind: CronJob
    path: lockrun/command/the container has no command; set command to the image's entry point
  - kind: CronJob
    path: lockrun/twice/the CronJob already runs under lockrun; add the component only once
  - kind: CronJob
    path: >-
      lockrun/sidecar/only the first container runs under the lock, so the other containers may wait forever if the job is skipped;
      move them to initContainers with restartPolicy Always, or add the label lockrun=first-container
  - kind: CronJob
    path: lockrun/pods/the Job has several pods, but the lock would let only one of them run; use completionMode Indexed, or add the label lockrun=skip
  - kind: CronJob
    path: >-
      lockrun/schedule/lockrun does not support this schedule syntax; use five standard cron fields and put the time zone in timeZone,
      or set LOCKRUN_SCHEDULE to "" to only prevent overlapping runs
  - kind: CronJob
    path: lockrun/days/lockrun and Kubernetes disagree on which days this schedule matches; write a range like 1-31 before each step in the day fields
  - kind: CronJob
    path: >-
      lockrun/ttl/a replacement pod must wait until the lease of a crashed pod expires;
      set LOCKRUN_WAIT above LOCKRUN_TTL, with both within two intervals of the schedule unless concurrencyPolicy is already Forbid
  - kind: CronJob
    path: lockrun/windows/lockrun does not run on Windows; add the label lockrun=skip
---
# Two CronJobs with the same name would share a key, and only one of them would run. To detect this, move all CronJobs into
# one namespace whose name describes the remedy. A merge patch then fails if two objects there have the same name.
apiVersion: builtin
kind: PatchTransformer
metadata: {name: gather-keys}
target: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: LOCKRUN_KEY=null}
patch: |-
  - {op: add, path: /metadata/namespace, value: in two namespaces would share one lock; set LOCKRUN_KEY on one of them}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: refuse-shared-keys}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  apiVersion: batch/v1
  kind: CronJob
  metadata: {name: any}
