# Takes a lock for one command, or for the rest of the job. The workflows in examples/ci show both.
#
# It uses the lockrun on the PATH, which has to be 1.0 or later. If there is none, it downloads this release from the
# action's own repository, and adds it to the PATH. Any option of lockrun that has no input is a variable in env, like
# LOCKRUN_RUN_ID. An input wins over its variable.
name: lockrun
description: Run a command or the rest of a job, unless another workflow or host is running it already
inputs:
  key:
    description: Name of the job. Two runs with the same key never overlap.
    required: true
  run:
    description: >-
      The command, for bash. lockrun stops it if the lock is lost. Without a command, the lock is held until the job ends.
      lockrun cannot stop the job's other steps: if the lock is lost, they go on, and the job fails at its end.
  backend:
    description: URL of the store. Keep it in a secret if it has a password.
    required: true
  ttl:
    description: How long the lock stays if the runner dies. The default is LOCKRUN_TTL, or 60s.
  wait:
    description: How long to wait if another run has the lock, like 20m. Without it, the step fails at once.
  slots:
    description: How many runs may hold the lock at once. The default is 1.
  timeout:
    description: Stop the command after this time, like 30m. Only with run.
  with:
    description: Further keys to hold, one a line. The job gets all of them or none.
  job-status:
    description: Do not set it. It tells the post step how the job ended.
    default: ${{ job.status }}
outputs:
  token:
    description: The fencing token. Only without run, whose command has LOCKRUN_TOKEN.
  slot:
    description: The slot, from 0 to slots minus 1. Only without run, whose command has LOCKRUN_SLOT.
runs:
  using: node24
  main: packaging/github-action/main.mjs
  post: packaging/github-action/post.mjs
  post-if: always()
