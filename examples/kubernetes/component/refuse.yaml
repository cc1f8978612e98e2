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
    path: lockrun/command/the container has no command; write the image's entry point there
  - kind: CronJob
    path: lockrun/twice/it is wrapped already; add the component only once
  - kind: CronJob
    path: >-
      lockrun/sidecar/only the first container is locked, and the others may wait for it for ever;
      move them to initContainers with restartPolicy Always, or add the label lockrun=first-container
  - kind: CronJob
    path: lockrun/pods/only one pod of each tick would run; use completionMode Indexed, or add the label lockrun=skip
  - kind: CronJob
    path: >-
      lockrun/schedule/lockrun cannot name the ticks of this schedule; write five plain fields and put a zone into timeZone,
      or set LOCKRUN_SCHEDULE to "" for a lock without ticks
  - kind: CronJob
    path: lockrun/days/lockrun would choose other days than Kubernetes; write a range like 1-31 before each step in the day fields
  - kind: CronJob
    path: lockrun/ttl/a retry must outwait the lease of a crashed pod; set LOCKRUN_WAIT above LOCKRUN_TTL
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
