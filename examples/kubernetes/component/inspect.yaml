# kustomize has no conditionals, but a patch can select its targets by annotation. This file records properties of each
# CronJob as annotations, which refuse.yaml and wrap.yaml use as selectors. A missing field is recorded as null.
#
# The field /lockrun is scratch space, which holds the original under "saved" and copies that later steps may modify. The last
# step of wrap.yaml removes the field and the annotations.
apiVersion: builtin
kind: PatchTransformer
metadata: {name: copy}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  - {op: add, path: /lockrun, value: {saved: {}}}
  - {op: copy, from: /apiVersion, path: /lockrun/saved/apiVersion}
  - {op: copy, from: /metadata, path: /lockrun/saved/metadata}
  - {op: copy, from: /spec/jobTemplate/spec/template/spec/containers, path: /lockrun/saved/containers}

  - {op: copy, from: /spec, path: /lockrun/cronjob}
  - {op: copy, from: /spec/jobTemplate/spec, path: /lockrun/job}
  - {op: copy, from: /spec/jobTemplate/spec/template/spec, path: /lockrun/pod}
  - {op: copy, from: /lockrun/pod/containers/0, path: /lockrun/container}
  - {op: add, path: /lockrun/pod/containers/-, value: {name: null}}
---
# A patch cannot copy a missing field. Adding an empty prefix creates the field without changing an existing value. The []
# prevents kustomize from creating that part of the path.
apiVersion: builtin
kind: PrefixTransformer
metadata: {name: create-missing-fields}
prefix: ""
fieldSpecs:
  - {kind: CronJob, create: true, path: "lockrun[]/cronjob/timeZone"}
  - {kind: CronJob, create: true, path: "lockrun[]/job/completions"}
  - {kind: CronJob, create: true, path: "lockrun[]/job/completionMode"}
  - {kind: CronJob, create: true, path: "lockrun[]/job/parallelism"}
  - {kind: CronJob, create: true, path: "lockrun[]/job/template/metadata/annotations/lockrun-key"}
  - {kind: CronJob, create: true, path: "lockrun[]/pod/os/name"}
  - {kind: CronJob, create: true, path: 'lockrun[]/pod/nodeSelector/kubernetes.io\/os'}
  - {kind: CronJob, create: true, path: "lockrun[]/container/resources/placeholder"}
  - {kind: CronJob, create: true, path: "lockrun[]/container/securityContext/placeholder"}
---
# A prefix cannot create a list. Append an element instead, which comes first if the command is missing or empty.
apiVersion: builtin
kind: ValueAddTransformer
metadata: {name: create-missing-command}
value: "null"
targets:
  - fieldPath: lockrun/container/command/[=lockrun-placeholder]
    selector: {kind: CronJob, labelSelector: lockrun!=skip}
---
# The next steps detect which environment variables the container sets. They add a marker to each variable in a copy of the
# container, and put that copy into the pod. A merge patch then moves the variables that it lists to the front, and adds the
# missing ones without a marker.
apiVersion: builtin
kind: PrefixTransformer
metadata: {name: mark-variables}
prefix: own
fieldSpecs:
  - {kind: CronJob, create: true, path: "lockrun[]/container/env[]/mark"}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: put-the-copy-in}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  - {op: replace, path: /spec/jobTemplate/spec/template/spec/containers, value: []}
  - {op: copy, from: /lockrun/container, path: /spec/jobTemplate/spec/template/spec/containers/0}
  - {op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/name, value: copy}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: sort-variables}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  apiVersion: batch/v1
  kind: CronJob
  metadata: {name: any}
  spec:
    jobTemplate:
      spec:
        template:
          spec:
            containers:
              - name: copy
                env:
                  - name: LOCKRUN_BACKEND
                  - name: LOCKRUN_HOLDER
                  - name: LOCKRUN_KEY
                  - name: LOCKRUN_SCHEDULE
                  - name: LOCKRUN_TTL
                  - name: LOCKRUN_WAIT
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: take-the-copy-out}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  - {op: move, from: /spec/jobTemplate/spec/template/spec/containers/0/env, path: /lockrun/env}
  - {op: move, from: /lockrun/saved/containers, path: /spec/jobTemplate/spec/template/spec/containers}
---
apiVersion: builtin
kind: PrefixTransformer
metadata: {name: create-missing-marks}
prefix: ""
fieldSpecs:
  - {kind: CronJob, create: true, path: "lockrun[]/env[]/mark"}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: note-facts}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  - {op: add, path: /metadata/annotations, value: {ticks: unclear}}
  - {op: copy, from: /lockrun/cronjob/timeZone, path: /metadata/annotations/timeZone}
  - {op: copy, from: /lockrun/job/completions, path: /metadata/annotations/completions}
  - {op: copy, from: /lockrun/job/completionMode, path: /metadata/annotations/completionMode}
  - {op: copy, from: /lockrun/job/parallelism, path: /metadata/annotations/parallelism}
  - {op: copy, from: /lockrun/job/template/metadata/annotations/lockrun-key, path: /metadata/annotations/earlierKey}
  - {op: copy, from: /lockrun/pod/os/name, path: /metadata/annotations/os}
  - {op: copy, from: /lockrun/pod/nodeSelector/kubernetes.io~1os, path: /metadata/annotations/nodeOS}
  - {op: copy, from: /lockrun/pod/containers/1/name, path: /metadata/annotations/secondContainer}
  - {op: copy, from: /lockrun/container/command, path: /metadata/annotations/command}
  - {op: copy, from: /lockrun/env/0/mark, path: /metadata/annotations/LOCKRUN_BACKEND}
  - {op: copy, from: /lockrun/env/1/mark, path: /metadata/annotations/LOCKRUN_HOLDER}
  - {op: copy, from: /lockrun/env/2/mark, path: /metadata/annotations/LOCKRUN_KEY}
  - {op: copy, from: /lockrun/env/3/mark, path: /metadata/annotations/LOCKRUN_SCHEDULE}
  - {op: copy, from: /lockrun/env/4/mark, path: /metadata/annotations/LOCKRUN_TTL}
  - {op: copy, from: /lockrun/env/5/mark, path: /metadata/annotations/LOCKRUN_WAIT}
---
# Treat an empty list as a missing command.
apiVersion: builtin
kind: PatchTransformer
metadata: {name: note-the-program}
target: {kind: CronJob, labelSelector: lockrun!=skip, annotationSelector: command!=null}
patch: |-
  - {op: copy, from: /lockrun/container/command/0, path: /metadata/annotations/command}
