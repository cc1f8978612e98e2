// The post step of action.yml. It releases the lease that main.mjs acquired, and records the job's
// result.
//
// It reads no input except the job's status, because the runner passes the wrong inputs to a post
// step inside nested composite actions.
import { spawnSync } from "node:child_process";

import { canSeeProcesses, describe, follow, isSame, send, showsEnvironment, startTime, stop, variable } from "./processes.mjs";
import { execute, fail, input, onGitea, state, stepEnvironment, warn } from "./runner.mjs";

const codeLost = 79;

// A cancellation is recorded like a command that was killed by SIGINT.
const statusOf = { success: 0, failure: 1, cancelled: 130 };

await stopMainStep(state("program"));

const lease = state("lease");
if (lease) {
  // Any failure of this step may leave the lease unreleased.
  process.on("exit", (code) => code !== 0 && stopRenewer());
  await finish();
}

// stopMainStep stops the main step's lockrun if it survived a cancellation. In a container job, the
// runner signals only its own "docker exec", which does not forward signals. If lockrun has to be
// killed, its guard kills the command and usually releases the lease.
async function stopMainStep(program) {
  if (program) {
    const isProgram = (p) => isSame(p, program);
    await stop(follow(isProgram), isProgram);
  }
}

async function finish() {
  const status = jobStatus();

  const obstacle = status === 0 ? undefined : await stopLeftovers();
  if (obstacle === undefined) {
    await release(status);
  } else if (!wasReleased()) {
    warn(`the lock "${lease.key}" stays held until one TTL after this job, because ${obstacle}`);

    // GitHub's runner ends the renewals itself, after the remaining post steps.
    if (onGitea) {
      stopRenewer();
    }
  }
}

// stopRenewer kills the process that renews the lease, so that the lease expires after its TTL. The
// renewer ignores other signals.
function stopRenewer() {
  if (startTime(lease.renewer.pid) === lease.renewer.start) {
    send(lease.renewer, "SIGKILL");
  }
}

// jobStatus returns the exit code to record. An uncertain result counts as a failure, because a
// success marks the run id as done.
function jobStatus() {
  const status = statusOf[input("final-job-status")] || statusOf[input("job-status")];

  // Inside a composite action, act and Gitea report that action's status instead of the job's.
  const unreliable = status === statusOf.success && lease.inCompositeUnderAct;
  if (status === undefined || unreliable) {
    warn(`the runner does not say how the job ended, so the run of "${lease.key}" is recorded as failed; ` +
      "use the action directly in the job, or give it the input run");
    return statusOf.failure;
  }

  return status;
}

// stopLeftovers stops the processes that the job started under the lock. If any may remain, it
// returns the reason why the lock cannot be released.
//
// The runner signals only a step's shell, so the shell's children keep running. The runner later
// kills them by their RUNNER_TRACKING_ID, but only after this step. stopLeftovers signals only
// processes that the runner would kill, and waits for the others.
async function stopLeftovers() {
  if (!canSeeProcesses) {
    return "this system does not show whether its programs have ended";
  }

  // sudo and env -i hide the environment variables, so also match the runner's process group, which
  // all steps share. In a container, every process belongs to the job.
  //
  // Gitea gives each step its own group, so only the runner's session identifies such a process
  // there. It may belong to a concurrent job, in which case the lock needlessly stays for one TTL.
  const { group, parent, session } = describe(process.pid);
  const isMarked = (p) => variable(p, "LOCKRUN_ENCLOSING")?.includes(lease.mark);
  const isHidden = (p) => onGitea && p.session === session && !showsEnvironment(p);
  const isOfJob = (p) => parent === 0 || p.group === group || isMarked(p) || isHidden(p);
  const isLeftover = (p) => p.start >= lease.renewer.start && !isSame(p, lease.renewer) && isOfJob(p);
  const isTracked = (p) => isMarked(p) && variable(p, "RUNNER_TRACKING_ID") === process.env.RUNNER_TRACKING_ID;

  const left = await stop(follow(isLeftover), isTracked);
  if (left.length > 0) {
    return `these processes still run: ${left.map((p) => `${p.name} (${p.pid})`).join(", ")}`;
  }
}

async function release(status) {
  const { lockrun, key, token } = lease;

  // If a step has already released the lease, "lockrun release" would wrongly report it as lost.
  if (wasReleased()) {
    return;
  }

  const args = ["release", `--key=${key}`, `--token=${token}`, `--status=${status}`, `--exit-code=lost=${codeLost}`];
  const code = await execute(lockrun, args, leaseEnvironment());

  if (code === codeLost) {
    fail(`the lock "${key}" was lost before the job ended, so another run may have overlapped with its steps`, code);
  }
  if (code !== 0) {
    fail(`cannot release the lock "${key}", or confirm that this job still held it; it is free one TTL after the job at the latest`, code);
  }
}

// wasReleased reports whether a step has run "lockrun release". A lease that was unlocked or
// expired has a different outcome in the history.
function wasReleased() {
  const args = ["history", "--json", "--outcome=succeeded,failed", "--", lease.key];
  const { stdout } = spawnSync(lease.lockrun, args, { env: leaseEnvironment(), encoding: "utf8", maxBuffer: Infinity });

  return (stdout ?? "").includes(`"token":${lease.token},`);
}

// leaseEnvironment returns the environment with the options that were used to acquire the lease,
// because later steps may have changed the LOCKRUN_* variables.
function leaseEnvironment() {
  const others = Object.entries(stepEnvironment()).filter(([name]) => !name.startsWith("LOCKRUN_"));
  return { ...Object.fromEntries(others), ...lease.options };
}
