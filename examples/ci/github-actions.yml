# .github/workflows/deploy.yml: deployments never overlap, whichever runner, repository or person starts them.
# GitHub's own "concurrency" covers only one repository. Copy newest.sh into your repository too.
#
# A workflow run succeeds only if it has deployed its commit. Do not use the commit as a run id, because lockrun would then
# skip a rollback as already done.
name: deploy
on:
  push:
    branches: [main]
  workflow_dispatch:
    inputs:
      rollback:
        description: ROLLBACK, the tag or full commit hash to go back to
jobs:
  deploy:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      ROLLBACK: ${{ inputs.rollback }}
    steps:
      - uses: actions/checkout@v4
      - name: Keep an outdated commit out of the queue
        run: ./newest.sh main
      - name: Deploy, one at a time
        # Replace OWNER with the GitHub account that hosts your copy of lockrun.
        uses: OWNER/lockrun@v1
        env:
          LOCKRUN_GRACE: 2m # time to clean up after the timeout or a lost lock
        with:
          key: deploy-production
          backend: ${{ secrets.LOCKRUN_BACKEND }} # rediss://:PASSWORD@redis.example:6379
          ttl: 10m
          wait: 20m
          timeout: 30m
          run: ./newest.sh main && ./deploy
