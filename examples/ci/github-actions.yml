# .github/workflows/deploy.yml: deployments never overlap, whichever runner, repository or person starts them. GitHub's own
# "concurrency" covers only one repository, and cancels all but the newest pending run.
name: deploy
on:
  push:
    branches: [main]
jobs:
  deploy:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - name: Deploy, one at a time
        uses: lockrun/lockrun@v1
        with:
          key: deploy-production
          backend: ${{ secrets.LOCKRUN_BACKEND }} # rediss://:PASSWORD@redis.example:6379
          ttl: 5m
          run: ./deploy.sh
        env: # any other lockrun option
          LOCKRUN_WAIT: 20m
          LOCKRUN_TIMEOUT: 30m
          # The commit is the run id, so rerunning a successful job does nothing (76).
          LOCKRUN_RUN_ID: ${{ github.sha }}
          LOCKRUN_EXIT_CODE: done=0
