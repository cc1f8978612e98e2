# Records in the annotation "ticks" whether lockrun interprets the schedule as Kubernetes does. inspect.yaml initialises the
# annotation to "unclear".
#
# A selector can match a regular expression against apiVersion but not against an annotation, so the schedule is temporarily
# stored in apiVersion.
apiVersion: builtin
kind: PrefixTransformer
metadata: {name: spell-as-version}
prefix: schedule/
fieldSpecs:
  - {kind: CronJob, path: lockrun/cronjob/schedule}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: borrow-the-version}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  - {op: copy, from: /lockrun/cronjob/schedule, path: /apiVersion}
---
# Accept a macro such as @daily, or five fields. Kubernetes also accepts other forms, such as @every, a TZ= prefix, or a list
# with an empty element.
apiVersion: builtin
kind: ValueAddTransformer
metadata: {name: same}
value: same
targets:
  - fieldPath: metadata/annotations/ticks
    selector:
      group: schedule
      version: '@(yearly|annually|monthly|weekly|daily|midnight|hourly)|\s*((([*?]|\w+(-\w+)?)(/\d+)?(,\w+(-\w+)?(/\d+)?)*)(\s+|$)){5}'
---
apiVersion: builtin
kind: ValueAddTransformer
metadata: {name: other-days}
value: otherDays
targets:
  # If both day fields are restricted, either may match. Kubernetes treats */2 as restricted, but lockrun does not.
  - fieldPath: metadata/annotations/ticks
    selector: {group: schedule, version: '\s*(\S+\s+){2}[*?]/(\d\d+|[2-9])\S*\s+\S+\s+(\w|[*?]/(\d\d+|[2-9]))\S*\s*'}
  - fieldPath: metadata/annotations/ticks
    selector: {group: schedule, version: '\s*(\S+\s+){2}\w\S*\s+\S+\s+[*?]/(\d\d+|[2-9])\S*\s*'}
  # A step like mon/2 ends on Saturday for Kubernetes, and on Sunday for lockrun.
  - fieldPath: metadata/annotations/ticks
    selector: {group: schedule, version: '(?i)\s*(\S+\s+){4}(\S*,)?([1-6]|mon|tue|wed|thu|fri|sat)/\S+\s*'}
---
# A date that never occurs, such as February 31, is the usual way to define a CronJob that is only started manually.
apiVersion: builtin
kind: ValueAddTransformer
metadata: {name: none}
value: none
targets:
  - fieldPath: metadata/annotations/ticks
    selector: {group: schedule, version: '(?i)\s*(\S+\s+){2}(3[01]([-,]3[01])?\s+(0?2|feb)|31\s+((0?[2469]|11|feb|apr|jun|sep|nov)\b,?)+)\s+[*?]\s*'}
---
apiVersion: builtin
kind: PatchTransformer
metadata: {name: return-the-version}
target: {kind: CronJob, labelSelector: lockrun!=skip}
patch: |-
  - {op: copy, from: /lockrun/saved/apiVersion, path: /apiVersion}
