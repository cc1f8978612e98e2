#!/bin/sh
# Detects overlapping jobs by locking the file $PROBE, and logs each overlap to $PROBE.log. Orphans
# count too, because the kernel releases the lock only when the last process that shares it exits.
exec 9>>"$PROBE"
flock -n 9 || echo "OVERLAP $$" >>"$PROBE.log"
sleep "$1"
