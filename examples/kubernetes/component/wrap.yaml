# Prepends lockrun to the first container's command. Some steps select their targets by the annotations set by inspect.yaml.
apiVersion: builtin
kind: PatchTransformer
metadata: {name: command}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/command/0, value: /lockrun-bin/lockrun}
  - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/command/1, value: --key=$(LOCKRUN_KEY)}
  - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/command/2, value: --exit-code=done=0}
  - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/command/3, value: --}

  # Only a merge patch can add to lists that may be missing, and it finds a container only by name.
  - {op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/name, value: lockrun-job}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: pod}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  apiVersion: batch/v1
  kind: CronJob
  metadata: {name: any}
  spec:
    jobTemplate:
      spec:
        template:
          metadata:
            annotations: {lockrun-key: to be copied, lockrun-zone: UTC}
          spec:
            volumes:
              - name: lockrun-bin
                emptyDir: {}
            initContainers:
              - name: lockrun-install
                image: registry.example/lockrun
                command: [/usr/bin/lockrun, install, /lockrun-bin]
                volumeMounts:
                  - {name: lockrun-bin, mountPath: /lockrun-bin}
            containers:
              - name: lockrun-job
                volumeMounts:
                  - {name: lockrun-bin, mountPath: /lockrun-bin, readOnly: true}
                env:
                  - name: LOCKRUN_CRONJOB_KEY
                    valueFrom:
                      fieldRef: {fieldPath: "metadata.annotations['lockrun-key']"}
                  - name: LOCKRUN_CRONJOB_SCHEDULE
                    valueFrom:
                      fieldRef: {fieldPath: "metadata.annotations['lockrun-schedule']"}
                  - name: LOCKRUN_CRONJOB_ZONE
                    valueFrom:
                      fieldRef: {fieldPath: "metadata.annotations['lockrun-zone']"}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: names}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  - {op: copy, from: /lockrun/container/name, path: /spec/jobTemplate/spec/template/spec/containers/0/name}
  - {op: copy, from: /metadata/name, path: /spec/jobTemplate/spec/template/metadata/annotations/lockrun-key}
  - {op: copy, from: /spec/schedule, path: /spec/jobTemplate/spec/template/metadata/annotations/lockrun-schedule}
---
# The init container copies the job's resources and securityContext, so it passes any quota or policy that the job passes. The
# pod's effective resource requests are unchanged, because the two containers do not run concurrently.
apiVersion: builtin
kind: PatchTransformer
metadata: {name: installer}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  - {op: remove, path: /lockrun/container/resources/placeholder}
  - {op: remove, path: /lockrun/container/securityContext/placeholder}
  - {op: move, from: /lockrun/container/resources, path: /spec/jobTemplate/spec/template/spec/initContainers/0/resources}
  - {op: move, from: /lockrun/container/securityContext, path: /spec/jobTemplate/spec/template/spec/initContainers/0/securityContext}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: zone}
target: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: timeZone!=null}
patch: |-
  - {op: copy, from: /spec/timeZone, path: /spec/jobTemplate/spec/template/metadata/annotations/lockrun-zone}
---
# Each shard of an indexed Job has a key of its own.
apiVersion: builtin
kind: PatchTransformer
metadata: {name: shards}
target: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: "completions notin (null, 0, 1)"}
patch: |-
  - {op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/command/1, value: --key=$(LOCKRUN_KEY)/$(JOB_COMPLETION_INDEX)}
---
# Each default applies only if the container does not already set that environment variable.
apiVersion: builtin
kind: PatchTransformer
metadata: {name: default-backend}
target: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: LOCKRUN_BACKEND=null}
patch: |-
  - op: add
    path: /spec/jobTemplate/spec/template/spec/containers/0/env/-
    value: {name: LOCKRUN_BACKEND, valueFrom: {secretKeyRef: {name: lockrun, key: backend}}}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: default-holder}
target: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: LOCKRUN_HOLDER=null}
patch: |-
  - op: add
    path: /spec/jobTemplate/spec/template/spec/containers/0/env/-
    value: {name: LOCKRUN_HOLDER, valueFrom: {secretKeyRef: {name: lockrun, key: holder}}}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: default-key}
target: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: LOCKRUN_KEY=null}
patch: |-
  - op: add
    path: /spec/jobTemplate/spec/template/spec/containers/0/env/-
    value: {name: LOCKRUN_KEY, value: $(LOCKRUN_CRONJOB_KEY)}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: default-schedule}
target: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: "LOCKRUN_SCHEDULE=null, ticks=same"}
patch: |-
  - op: add
    path: /spec/jobTemplate/spec/template/spec/containers/0/env/-
    value: {name: LOCKRUN_SCHEDULE, value: CRON_TZ=$(LOCKRUN_CRONJOB_ZONE) $(LOCKRUN_CRONJOB_SCHEDULE)}
---
# Wait for twice the default TTL, so that a retry can wait for a crashed pod's lease to expire or a replaced pod to shut down.
apiVersion: builtin
kind: PatchTransformer
metadata: {name: default-wait}
target: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: LOCKRUN_WAIT=null}
patch: |-
  - op: add
    path: /spec/jobTemplate/spec/template/spec/containers/0/env/-
    value: {name: LOCKRUN_WAIT, value: 2m}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: clean-up}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  - {op: move, from: /lockrun/saved/metadata, path: /metadata}
  - {op: remove, path: /lockrun}
