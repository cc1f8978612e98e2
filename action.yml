# Acquires a lock for one command, or for the rest of the job. The workflows in examples/ci show
# both uses.
#
# The action uses the lockrun binary in PATH, which must be version 1.0 or later. If there is none,
# the action downloads this release from its own repository and adds it to PATH, except on Gitea.
# For an option that has no input, set its environment variable in "env", such as LOCKRUN_RUN_ID.
# An input takes precedence over the corresponding variable.
name: lockrun
description: Run a command or the rest of a job under a distributed lock shared with other workflows and hosts
inputs:
  key:
    description: Name of the lock. Two runs with the same key never overlap.
    required: true
  run:
    description: >-
      Command to run with bash. lockrun stops the command if the lock is lost. If omitted, the lock is held until the job ends.
      lockrun cannot stop the job's other steps: if the lock is lost, they continue, and the job fails when it finishes.
  backend:
    description: URL of the store that holds the lock. Use a secret if the URL contains a password.
    required: true
  ttl:
    description: How long the lock remains held if the runner dies. The default is LOCKRUN_TTL, or 60s.
  wait:
    description: How long to wait if another run holds the lock, such as 20m. By default, the step fails immediately.
  slots:
    description: How many runs may hold the lock concurrently. The default is 1.
  timeout:
    description: Stop the command after this time, such as 30m. Requires the "run" input.
  with:
    description: Additional keys to hold, one per line. The job acquires all of them or none.
  job-status:
    description: Internal; do not set. Passes the job's result to the post step.
    default: ${{ job.status }}
  # Gitea evaluates a default only before the main step, so job-status is always "success" there.
  # This default yields the text of the expression above, which Gitea evaluates again before the
  # post step. GitHub's runner passes that text unchanged, and the post step ignores it.
  final-job-status:
    description: Internal; do not set. Passes the job's result to the post step on Gitea.
    default: "${{ format('{0}{1}{1} job.status {2}{2}', '$', '{', '}') }}"
outputs:
  token:
    description: The fencing token. Not set with the "run" input, whose command receives it in LOCKRUN_TOKEN.
  slot:
    description: The slot number, from 0 to slots minus 1. Not set with the "run" input, whose command receives it in LOCKRUN_SLOT.
runs:
  using: node24
  main: packaging/github-action/main.mjs
  post: packaging/github-action/post.mjs
  post-if: always()
