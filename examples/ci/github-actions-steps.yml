# .github/workflows/staging.yml: one lock across several steps. Without the "run" input, the action holds the lock until the
# job ends. It also releases the lock after a failure or cancellation, once the steps' processes have exited.
#
# lockrun cannot stop these steps: if the lock is lost, they continue, and the job fails when it finishes. Either pass the
# fencing token to a system that can check it, or use the "run" input as in github-actions.yml.
name: staging
on: push
jobs:
  staging:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - name: Wait for one of three staging environments
        id: lock
        # Replace OWNER with the GitHub account that hosts your copy of lockrun.
        uses: OWNER/lockrun@v1
        with:
          key: staging
          backend: ${{ secrets.LOCKRUN_BACKEND }}
          ttl: 10m
          slots: 3
          wait: 20m
      - run: ./migrate staging-${{ steps.lock.outputs.slot }} --token ${{ steps.lock.outputs.token }}
      - run: ./deploy staging-${{ steps.lock.outputs.slot }}
      - run: ./smoke-test staging-${{ steps.lock.outputs.slot }}
