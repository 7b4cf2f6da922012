/**
 * Crashes a scenario at every disk boundary and checks the node's recovery.
 *
 * A first run counts the boundaries (each change of bytes or names, and each start and end of a sync). Then the run is
 * repeated and crashed at each boundary, with each kind of loss. The node restarts on the crashed disk, is checked
 * against the model, and does more work. This second run crashes at a random boundary, often during recovery. The third
 * run stops cleanly, and the fourth starts from its checkpoint.
 *
 * A scenario's command line takes `[--all] [--seed N] [--points N] [--from K] [--to K] [--loss lost|some|torn|killed]`.
 */
import { parseArgs } from "node:util"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { StorageError } from "@chronik-effect/server/storage/segment/StorageError.ts"
import { Cause, Deferred, Effect, Exit, Logger } from "effect"
import { Violation } from "./DurabilityModel.ts"
import { LOSSES, type Loss, SimulatedDisk } from "./SimulatedDisk.ts"
import { countDirectBytes, type StorageStack, startStack, strayPaths, unlistedPaths } from "./StorageStack.ts"

const STEPS_LATER = 30
const FAILURES_MAX = 10
const HANG = "20 seconds"

/** One run of the node, from its start to its crash or shutdown. */
export interface NodeRun {
  /** 1 to 4. */
  readonly number: number
  readonly disk: SimulatedDisk
  readonly random: Prng
  readonly steps: number
  /** The disk boundary after which to crash. */
  readonly crashAt?: { readonly boundary: number; readonly loss: Loss; readonly seed: number }
  /** Counters that let a test assert that a run covered enough. Only the run that counts the boundaries has them. */
  readonly coverage?: Record<string, number>
}

/** The work and the model that the runs on one disk share. */
export interface Scenario {
  readonly steps: number
  readonly stackOptions?: Parameters<typeof startStack>[1]
  readonly drawSecondBoundary: (random: Prng) => number
  /** Checks the recovered node against the model, and begins to serve. */
  readonly recover: (stack: StorageStack, run: NodeRun) => Effect.Effect<void, unknown>
  readonly work: (stack: StorageStack, run: NodeRun) => Effect.Effect<void, unknown>
  readonly throwIfViolated: () => void
  readonly provide?: <A, E>(run: Effect.Effect<A, E>) => Effect.Effect<A, E>
}

export const checkNothingUnlisted = Effect.fnUntraced(function* (stack: StorageStack) {
  const unlisted = yield* unlistedPaths(stack)
  if (unlisted.length > 0) throw new Violation(`${unlisted.join(", ")} are never removed`)
})

/** Starts the node, runs the script, and stops. Returns the crashed disk, or undefined after a clean shutdown. */
const runNode = Effect.fnUntraced(function* (scenario: Scenario, run: NodeRun) {
  const { disk, crashAt, coverage } = run
  const crashed = Deferred.makeUnsafe<void>()
  const directBytes = countDirectBytes(disk)
  let producerFiles = 0
  let left: SimulatedDisk | undefined
  disk.onOperation = (operation, path) => {
    if (operation === "open" && path.includes("/producers.")) producerFiles++
    if (crashAt === undefined || left !== undefined || disk.operations !== crashAt.boundary) return
    left = disk.crash(crashAt.loss, crashAt.seed)
    Deferred.doneUnsafe(crashed, Exit.void)
  }
  const whole = Effect.gen(function* () {
    const stack = yield* startStack(disk.service, scenario.stackOptions)
    const work = Effect.gen(function* () {
      yield* scenario.recover(stack, run)
      if (!disk.alive) return
      const strays = disk.hasLostPower ? [] : strayPaths(stack)
      if (strays.length > 0) throw new Violation(`a kill has left the strays ${strays.join(", ")}`)
      yield* scenario.work(stack, run)
      if (coverage !== undefined) Object.assign(coverage, { producerFiles, directBytes: directBytes(stack) })
    })
    const exit = yield* Effect.exit(Effect.raceFirst(work, Deferred.await(crashed)))
    yield* stack.close
    return yield* exit
  })
  const exit = yield* Effect.exit(
    Effect.timeoutOrElse(scenario.provide?.(whole) ?? whole, {
      duration: HANG,
      orElse: () => Effect.die(new Violation(`no progress (boundary ${disk.operations})`))
    })
  )
  const brokenPromise = Exit.isFailure(exit) && Cause.squash(exit.cause) instanceof Violation
  if (Exit.isFailure(exit) && (left === undefined || brokenPromise)) {
    return yield* Effect.die(new Violation(`run ${run.number}: ${messageOf(exit.cause)}`))
  }
  scenario.throwIfViolated()
  return left
})

const messageOf = (cause: Cause.Cause<unknown>): string => {
  const failure = Cause.squash(cause)
  return failure instanceof Violation || failure instanceof StorageError ? failure.message : Cause.pretty(cause)
}

const quiet =
  process.env.CRASH_LOG === undefined ? Effect.provide(Logger.layer([])) : <A, E>(run: Effect.Effect<A, E>) => run

/** Runs the node four times on one disk. */
const crashedAt = (scenario: Scenario, seed: number, boundary: number, loss: Loss) => {
  let second = ""
  return Effect.gen(function* () {
    const random = new Prng(seed * 7919 + boundary * 31 + (LOSSES as ReadonlyArray<Loss>).indexOf(loss))
    let disk = yield* runNode(scenario, {
      number: 1,
      disk: new SimulatedDisk(seed),
      random: new Prng(seed),
      steps: scenario.steps,
      crashAt: { boundary, loss, seed: random.uint32() }
    })
    if (disk === undefined) return
    const crashAt = { boundary: scenario.drawSecondBoundary(random), loss: random.pick(LOSSES), seed: random.uint32() }
    second = `, then ${crashAt.loss} at ${crashAt.boundary}`
    const again = yield* runNode(scenario, { number: 2, disk, random, steps: STEPS_LATER, crashAt })
    disk = again ?? disk.crash("lost", random.uint32())
    yield* runNode(scenario, { number: 3, disk, random, steps: STEPS_LATER })
    // After a clean shutdown, there is no unsynced data to lose.
    disk = disk.crash("lost", random.uint32())
    yield* runNode(scenario, { number: 4, disk, random, steps: 5 })
  }).pipe(
    Effect.mapError((error) => new Violation(String(error))),
    Effect.catchDefect((defect) =>
      Effect.fail(new Violation(`${second}: ${defect instanceof Error ? defect.message : defect}`))
    ),
    quiet
  )
}

export const measure = async (scenario: Scenario, seed: number) => {
  const disk = new SimulatedDisk(seed)
  const coverage: Record<string, number> = {}
  const run = { number: 1, disk, random: new Prng(seed), steps: scenario.steps, coverage }
  await Effect.runPromise(runNode(scenario, run).pipe(quiet))
  return { boundaries: disk.operations, coverage }
}

/**
 * Crashes at `points` boundaries, spread over the run and shifted by the seed, rotating through the kinds of loss.
 * "all" tests every boundary with every kind.
 */
export const sweep = async (
  makeScenario: () => Scenario,
  options: {
    readonly seed: number
    readonly points: number | "all"
    readonly from?: number
    readonly losses?: ReadonlyArray<Loss>
    readonly to?: number
    readonly onProgress?: (done: number, of: number) => void
  }
) => {
  const startedAt = performance.now()
  const { boundaries } = await measure(makeScenario(), options.seed)
  const losses = options.losses ?? LOSSES
  if (losses.length === 0) throw new Error(`Choose a loss from ${LOSSES.join(", ")}.`)
  const runs: Array<readonly [number, Loss]> = []
  const stride = options.points === "all" ? 1 : boundaries / options.points
  const random = new Prng(options.seed)
  for (let at = options.points === "all" ? 1 : random.fraction() * stride + 1; at <= boundaries; at += stride) {
    const some = options.points === "all" ? losses : [losses[runs.length % losses.length]!]
    for (const loss of some)
      if (at >= (options.from ?? 0) && at <= (options.to ?? boundaries)) runs.push([Math.floor(at), loss])
  }
  const failures: Array<string> = []
  let done = 0
  for (const [boundary, loss] of runs) {
    const exit = await Effect.runPromiseExit(crashedAt(makeScenario(), options.seed, boundary, loss))
    if (Exit.isFailure(exit)) {
      failures.push(`seed ${options.seed}, ${loss} at ${boundary}${messageOf(exit.cause)}`)
    }
    done++
    options.onProgress?.(done, runs.length)
    if (failures.length >= FAILURES_MAX) break
  }
  return { boundaries, runs: done, elapsedMs: Math.round(performance.now() - startedAt), failures }
}

export async function sweepFromCommandLine(makeScenario: () => Scenario): Promise<void> {
  const { values } = parseArgs({
    options: {
      all: { type: "boolean", default: false },
      seed: { type: "string", default: "1" },
      points: { type: "string", default: "200" },
      from: { type: "string", default: "0" },
      to: { type: "string", default: "Infinity" },
      loss: { type: "string" }
    }
  })
  const report = await sweep(makeScenario, {
    seed: Number(values.seed),
    points: values.all ? "all" : Number(values.points),
    from: Number(values.from),
    to: Number(values.to),
    ...(values.loss === undefined ? {} : { losses: LOSSES.filter((loss) => loss === values.loss) }),
    onProgress: (done, of) => {
      if (done % 500 === 0) process.stdout.write(`${done} of ${of}\n`)
    }
  })
  for (const failure of report.failures) process.stdout.write(`${failure}\n`)
  process.stdout.write(`${JSON.stringify({ ...report, failures: report.failures.length })}\n`)
  if (report.failures.length > 0 || report.runs === 0) process.exitCode = 1
}
