#!/bin/sh
# Fails unless the checked-out commit is still the head of its branch. Call this script under the lock, just before deploying,
# so that an older commit never overwrites a newer one, whatever the order of their pipelines.
#
#     newest.sh BRANCH
#
# To roll back, set ROLLBACK to a tag or a full commit hash. The script then checks out that commit instead.
set -eu
branch=${1:?usage: newest.sh BRANCH}

if [ -n "${ROLLBACK:-}" ]; then
	git fetch --quiet -- origin "$ROLLBACK"
	exec git checkout --quiet --detach FETCH_HEAD
fi

git fetch --quiet origin "refs/heads/$branch"
newest=$(git rev-parse FETCH_HEAD)
ours=$(git rev-parse HEAD)

if [ "$ours" != "$newest" ]; then
	echo "not deployed: $branch has moved on to $newest; to go back, start a pipeline with ROLLBACK=$ours" >&2
	exit 1
fi
