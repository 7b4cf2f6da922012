/**
 * A history of one replica's storage, drawn from a seed: steps of `StorageRun`, with stops and crashes between them.
 * Each step has its own seed, so that a failing history can be shrunk by dropping steps.
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { SETTINGS } from "../../../packages/server/test/storage/log/PartitionStoreWorld.ts"
import { LOSSES, SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { Excuses, emptyLog } from "./LogModel.ts"
import { StorageProcess } from "./StorageProcess.ts"
import { type History, StorageRun } from "./StorageRun.ts"

const STEPS = 90
const ALWAYS = { small: 6, commit: 4, flush: 1, wait: 1, look: 1, crash: 3 }
/** Each history uses only some of these steps, so that they interact more often than if all were used. */
const SOMETIMES = {
  large: 4,
  epoch: 1,
  truncateTail: 2,
  truncateDeep: 1,
  start: 2,
  reset: 1,
  move: 1,
  others: 2,
  flushPartition: 3,
  checkpoint: 1,
  compact: 3,
  stop: 1
}

export type StepName = keyof typeof ALWAYS | keyof typeof SOMETIMES
export type Step = readonly [name: StepName, seed: number]

export const stepsOf = (seed: number): ReadonlyArray<Step> => {
  const random = new Prng(seed).fork()
  const weights = [
    ...Object.entries(ALWAYS),
    ...Object.entries(SOMETIMES).filter(([, n]) => random.chance(n > 1 ? 0.7 : 0.4))
  ]
  const names = weights.flatMap(([name, weight]) => Array<StepName>(weight).fill(name as StepName))
  return Array.from({ length: STEPS }, () => [random.pick(names), random.below(1000)])
}

export const showSteps = (steps: ReadonlyArray<Step>): string => steps.map((step) => step.join(":")).join(" ")

export const parseSteps = (text: string): ReadonlyArray<Step> =>
  text.split(" ").map((word) => {
    const [name = "", seed] = word.split(":")
    if (!(name in ALWAYS || name in SOMETIMES)) throw new Error(`there is no step "${name}"`)
    return [name as StepName, Number(seed)]
  })

export interface Watch {
  readonly step?: (line: string) => void
  readonly disk?: (line: string) => void
}

/** Runs a history. Returns the failure, or undefined. */
export const simulate = async (seed: number, steps = stepsOf(seed), watch: Watch = {}): Promise<string | undefined> => {
  const random = new Prng(seed)
  const history: History = {
    settings: {
      ...SETTINGS,
      segmentBytes: random.pick([20_000, 50_000, 400_000]),
      fileDeleteDelayMs: random.pick([0, 60_000]),
      maxCompactionLagMs: 1e12,
      minCleanableDirtyRatio: 0
    },
    numberedShare: random.pick([0, 0.2, 0.8, 0.8, 1]),
    hasSlowWal: random.chance(0.5),
    excuses: new Excuses(),
    say: watch.step ?? (() => {}),
    states: [{ log: emptyLog(0), address: 0 }],
    committed: 0,
    cleanable: 0,
    serial: 0
  }
  const left = [...steps]
  try {
    let disk: SimulatedDisk | undefined = new SimulatedDisk(seed)
    while (disk !== undefined) disk = await live(history, disk, left, watch)
    return undefined
  } catch (error) {
    history.say(error instanceof Error ? `${error.stack}` : String(error))
    return error instanceof Error ? error.message : String(error)
  }
}

/** Returns the ticks that an operation takes. Occasionally a sync is slow enough for a whole flush to overtake it. */
const turnsOf = (operation: string, isSlow: boolean, random: Prng): number => {
  if (operation !== "datasync" && operation !== "syncDirectory") return 0
  return random.below(isSlow ? 80 : random.pick([3, 3, 3, 30]))
}

const afterTurns = (turns: number, done: () => void): void =>
  void setImmediate(() => (turns > 0 ? afterTurns(turns - 1, done) : done()))

/**
 * Runs one process until it stops or crashes. Returns the disk that it leaves, or undefined when the history is over.
 */
const live = async (history: History, disk: SimulatedDisk, steps: Array<Step>, watch: Watch) => {
  const process = new StorageProcess(disk)
  let life: StorageRun | undefined
  let next: SimulatedDisk | undefined
  let doom: { readonly random: Prng; operations: number } | undefined
  const end = (random: Prng) => {
    const loss = random.pick(LOSSES)
    history.say(`--- the process ends: ${loss}`)
    life?.forgetOverwritten()
    next = disk.crash(loss, random.uint32())
  }
  const crashSoon = (random: Prng) => {
    if (doom !== undefined || random.chance(0.3)) end(random)
    else doom = { random, operations: random.below(random.pick([5, 20, 60])) }
  }
  let isOfWal = false
  let pace = new Prng(0)
  disk.later = (operation, done) => afterTurns(turnsOf(operation, isOfWal && history.hasSlowWal, pace), done)
  disk.onOperation = (operation, path) => {
    isOfWal = path.endsWith(".wal")
    watch.disk?.(`    ${operation} ${path}`)
    if (doom !== undefined && doom.operations-- === 0) end(doom.random)
  }
  try {
    // A crash can also happen during startup.
    if (steps[0]?.[0] === "crash") crashSoon(new Prng(steps.shift()![1]))
    const begun = new StorageRun(history, process, await process.start())
    await begun.begin()
    life = begun
    while (disk.alive && steps.length > 0) {
      const [name, seed] = steps.shift()!
      const random = new Prng(seed)
      pace = new Prng(seed + 1)
      if (name === "crash") crashSoon(random)
      else if (name === "stop") {
        history.say("stop")
        await process.stop()
        end(random)
      } else await life[name](random)
    }
    if (disk.alive) await life.look()
    if (disk.alive && doom !== undefined) end(doom.random)
  } catch (error) {
    // Errors after the crash do not matter.
    if (disk.alive) throw error
  } finally {
    if (disk.alive) disk.crash("killed", 0)
    process.abandon()
  }
  return next
}

/** The kind of a failure: its first words without their numbers. */
export const kindOf = (failure: string): string => failure.replace(/-?\d+/g, "N").slice(0, 28)

/** Drops steps as long as the history still fails in the same way. */
export const shrink = async (seed: number, steps: ReadonlyArray<Step>, failure: string) => {
  let shortest = steps
  for (const length of [32, 16, 8, 4, 2, 1, 2, 1, 1]) {
    for (let at = shortest.length - length; at >= 0; at -= length) {
      const fewer = shortest.toSpliced(at, length)
      if (kindOf((await simulate(seed, fewer)) ?? "") === kindOf(failure)) shortest = fewer
    }
  }
  return shortest
}
