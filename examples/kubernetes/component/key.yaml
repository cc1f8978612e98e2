# Applies namePrefix and nameSuffix to the key, so that two copies of one CronJob use separate locks and each runs every tick.
nameReference:
  - kind: CronJob
    fieldSpecs:
      - kind: CronJob
        path: spec/jobTemplate/spec/template/metadata/annotations/lockrun-key
