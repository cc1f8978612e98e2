# .github/workflows/staging.yml: one lock over several steps. Without run:, the action holds it until the job ends, and
# releases it after a failure or a cancel too, once the programs of these steps have ended.
#
# lockrun cannot stop these steps. If the lock is lost, they go on, and the job fails at its end. So pass the token to what
# can check it, or use run: as in github-actions.yml.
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
        # Replace OWNER with the account that you have lockrun from.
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
