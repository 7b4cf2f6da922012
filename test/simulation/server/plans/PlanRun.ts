/**
 * Holds the plans of one kind to their word. Each round makes a plan, applies it, and lets the stated time pass. Everything
 * that the plan states must happen, and any other change must also happen in a run of the same seed without that plan.
 */
import type { Rejected } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import type { Change, ChangePlan, PlanEffect } from "@chronik-effect/core/admin/PlanRpcs.ts"
import { Predicate, Result } from "effect"
import { HOUR_MS } from "../expiry/Ledger.ts"
import { playScene } from "../scenes/Scene.ts"
import { Account, type Snapshots } from "./Account.ts"
import { CASES, type Call, type Case } from "./Cases.ts"
import { checkLoss, isLoss, WAIT_MS } from "./Losses.ts"
import { BROKER, SeededCluster } from "./SeededCluster.ts"
import { Snapshot } from "./Snapshot.ts"
import { checkWarnings, FAILURES } from "./Warnings.ts"

const ROUNDS = 4

export interface Round {
  readonly change: Change
  readonly plan: ChangePlan
  readonly isApplied: boolean
  readonly faults: ReadonlyArray<string>
}

interface Run {
  readonly call: Call
  readonly seed: number
}

/** Returns the error of the change, or the partitions that it has refused to move. */
function apply(world: SeededCluster, plan: ChangePlan, change: Change): string | ReadonlyArray<Rejected> {
  // A plan holds no password.
  const secret = "password" in change && { password: change.password }
  const outcome = world.attempt((admin) =>
    admin.ApplyPlan({ ...plan, change: { ...plan.change, ...secret }, yes: true })
  )
  if (Result.isFailure(outcome)) return outcome.failure.message
  const { result } = outcome.success
  const refused = Predicate.hasProperty(result, "refused") ? result.refused : change.call === "reassign" && result
  return Array.isArray(refused) ? refused : []
}

function play({ call, seed }: Run, steps: (world: SeededCluster) => void): void {
  playScene({
    name: `${call} with seed ${seed}`,
    nodes: CASES[call].nodes ?? (seed % 4 === 0 ? 3 : 1),
    startsNodes: true,
    sets: ["clockDrift=0", "storeDelayMs=0.5", "storePageKeys=1000", "nodeHeartbeatMs=500", "nodeSessionMs=2000"],
    broker: BROKER,
    play: (scene) => steps(new SeededCluster(scene, seed))
  })
}

function begin(world: SeededCluster, call: Call): { readonly change: Change; readonly before: Snapshot } {
  world.replenish()
  // Some records have then expired, but no round has deleted them yet.
  if (world.random.chance(0.1)) world.hosts.leap(20 * HOUR_MS)
  if (world.random.chance(0.5)) world.disturb()
  const change = { call, ...CASES[call].choose(world) } as Change
  return { change, before: new Snapshot(world, call) }
}

function wait(world: SeededCluster, call: Call): Pick<Snapshots, "atOnce" | "after" | "later"> {
  world.settle()
  const atOnce = new Snapshot(world, call)
  if (call === "alterConfigs") world.pass(WAIT_MS)
  const after = call === "alterConfigs" ? new Snapshot(world, call) : atOnce
  world.clean()
  return { atOnce, after, later: new Snapshot(world, call) }
}

function act(world: SeededCluster, call: Call) {
  const { change, before } = begin(world, call)
  const plan = Result.getOrUndefined(world.attempt((admin) => admin.Plan(change)))
  const rejection = plan ? apply(world, plan, change) : []
  const snapshots = wait(world, call)
  const lastMs = Math.max(
    0,
    ...(plan?.effects ?? []).flatMap(({ when = [] }) => when.map(({ afterMs = 0 }) => afterMs))
  )
  if (lastMs > WAIT_MS) {
    // Whole hours keep every record far from its expiry.
    world.hosts.leap(Math.ceil(lastMs / HOUR_MS) * HOUR_MS)
    world.clean()
  }
  const atLast = lastMs > WAIT_MS ? new Snapshot(world, call) : snapshots.later
  return { change, plan, rejection, snapshots: { ...snapshots, before, atLast } }
}

/** Repeats the run, but neither makes nor applies the plan of its last round. */
function withoutPlan(run: Run, round: number): Snapshot {
  let later: Snapshot | undefined
  play(run, (world) => {
    for (let earlier = 0; earlier < round; earlier++) act(world, run.call)
    begin(world, run.call)
    later = wait(world, run.call).later
  })
  return later!
}

export function planRun(run: Run): ReadonlyArray<Round> {
  const own: Case = CASES[run.call]
  const outcomes: Array<ReturnType<typeof act>> = []
  play(run, (world) => {
    while (outcomes.length < (own.rounds ?? ROUNDS)) outcomes.push(act(world, run.call))
  })
  return outcomes.flatMap(({ change, plan, rejection, snapshots }, round) => {
    if (plan === undefined) return []
    let ordinary: Snapshot | undefined
    const account = new Account(plan, { ...snapshots, ordinary: () => (ordinary ??= withoutPlan(run, round)) })
    const isApplied = rejection.length === 0
    const foresees = plan.findings!.some(({ reason }) => FAILURES.includes(reason._tag))
    if (plan.unknowns.length === 0)
      account.equal(`the change fails (${JSON.stringify(rejection)})`, foresees, !isApplied)
    const isRejected = ({ topic, partition }: PlanEffect): boolean =>
      typeof rejection === "string" || rejection.some((one) => one.topic === topic && one.partition === partition)
    for (const effect of plan.effects)
      if (!isRejected(effect)) (isLoss(effect, change) ? checkLoss : own.check)(effect, account, change)
    if (isApplied) checkWarnings(account)
    account.checkTheRest()
    const faults = account.faults.map(
      (fault) => `seed ${run.seed}, round ${round}, ${JSON.stringify(change)}: ${fault}`
    )
    return [{ change, plan, isApplied, faults }]
  })
}
