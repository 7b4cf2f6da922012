/**
 * Checks that a seed reproduces its run, also in another process, and that the first seeds and all regression seeds
 * pass.
 */
import { spawnSync } from "node:child_process"
import { readFileSync } from "node:fs"
import { describe, expect, it } from "vitest"
import { type Job, runJob } from "../hunt/Jobs.ts"
import { renderFailure } from "../hunt/Summary.ts"
import type { RunResult } from "../kernel/RunResult.ts"
import { Trace } from "../kernel/Trace.ts"
import { runSimulation } from "./ServerSimulation.ts"

interface KeptSeed extends Job {
  /** The bug that the seed found. */
  readonly why: string
}

const FIRST_SEEDS = 8
/** Faults and clients that the regression seeds were recorded without. */
const ADDED_LATER = [
  "aged=false",
  "shareWorkers=0",
  "slowFsyncMs=0",
  "linkBytesPerMs=0",
  "restoresSnapshot=false",
  "damageEveryMs=0",
  "rotEveryMs=0",
  "lagsInMove=false",
  "fillsDisk=false",
  "stallsDisk=false"
]
const FOUR_CALM = ["voters=4", "observers=0", "replicationFactor=3", "faultEveryMs=0", "bias=none", "safetyMs=500"]
const SIMULATE = new URL("../simulate.ts", import.meta.url).pathname

const kept = JSON.parse(readFileSync(new URL("./seeds.json", import.meta.url), "utf8")) as ReadonlyArray<KeptSeed>

/** Operator runs and timed runs have their own tests. */
const USUAL = ["operatorFaults=false", "timedFaults=0"]

const pass = ({ seed, sets }: Job): RunResult => {
  const job = { seed, sets: [...USUAL, ...sets] }
  const result = runJob(runSimulation, job)
  expect(result.ok, result.ok ? "" : renderFailure(result, job.sets, "simulate:server")).toBe(true)
  return result
}

describe("the same seed", () => {
  const seeds = [2, 11]

  it("reproduces its run exactly, whatever ran before", () => {
    const once = seeds.map((seed) => pass({ seed, sets: [] }))
    const again = [...seeds].reverse().map((seed) => pass({ seed, sets: [] }))
    expect(again.reverse()).toEqual(once)
    expect(once[0]!.hash).not.toBe(once[1]!.hash)
  })

  it("produces the same trace in another process", () => {
    for (const seed of seeds) {
      const { stdout } = spawnSync(
        process.execPath,
        [SIMULATE, "--server", "--seed", String(seed), ...USUAL.flatMap((set) => ["--set", set]), "--last", "100000"],
        {
          encoding: "utf8",
          maxBuffer: 1 << 28
        }
      )
      const trace = new Trace()
      const { events, hash } = runJob(runSimulation, { seed, sets: USUAL }, trace)
      const told = `${events} events`
      expect(trace.size).toBeGreaterThan(50)
      expect(stdout.slice(stdout.indexOf("         ms"), stdout.indexOf(told))).toBe(`${trace.render()}\n\n`)
      expect(stdout).toContain(`hash ${hash.toString(16).padStart(8, "0")}`)
    }
  })
})

describe("seeds", () => {
  it.each(Array.from({ length: FIRST_SEEDS }, (_, i) => i + 1))("%i passes", (seed) => void pass({ seed, sets: [] }))
  it("a run passes in which a share partition's locks end with a new epoch of the same leader", () => {
    pass({ seed: 17984244230003, sets: [] })
  })
  it("a run passes in which a node loses its disk", () => {
    const faults = ["faultEveryMs=1000", "crashWeight=0", "crashAllWeight=0", "wipeWeight=5", "wipesMax=1"]
    const sets = ["voters=3", "replicationFactor=3", "reassignEveryMs=0", "removesNode=false", "bias=none", ...faults]
    expect(pass({ seed: 1, sets: [...ADDED_LATER, ...sets] }).coverage).toMatchObject({ "fault.wipe": 1 })
  })
  it("a run passes in which a disk is lost while a node is drained", () => {
    const sets = [...FOUR_CALM, "removesNode=true", "removesDead=false", "wipesInMove=true"]
    const counts = { "fault.wipeInMove": 1, "operator.a node is drained": 1, "operator.a node is taken in again": 1 }
    expect(pass({ seed: 2, sets }).coverage).toMatchObject(counts)
  })
  it("a run passes in which a replica lags during a reassignment and a disk is lost afterward", () => {
    const alone = ["wipesInMove=false", "removesNode=false", "membershipEveryMs=0", "uncleanElections=false"]
    const { coverage } = pass({
      seed: 1,
      sets: [...FOUR_CALM, ...ADDED_LATER, ...alone, "lagsInMove=true", "safetyMs=1500"]
    })
    expect(coverage).toMatchObject({ "fault.wipeAfterMove": 1 })
  })
  it("a run passes in which a dead node is removed", () => {
    const { coverage } = pass({ seed: 2, sets: [...FOUR_CALM, "removesNode=true", "removesDead=true"] })
    expect(coverage).toMatchObject({ "operator.a node is given up": 1, "operator.a node is taken in again": 1 })
  })
  it.each(["fillsDisk", "stallsDisk"])(
    "a run passes with %s, and records are written while the node is unhealthy",
    (fault) => {
      const { coverage } = pass({ seed: 1, sets: [...FOUR_CALM, ...ADDED_LATER, "minInSync=2", `${fault}=true`] })
      expect(coverage["client.written beside a sick node"]).toBeGreaterThan(0)
    }
  )
  it("a run passes in which share group members use every kind of acknowledgement", () => {
    const quick = ["delayMs=0.5", "jitterMs=0.1", "fsyncMs=0.5", "fsyncJitterMs=0.1", "tailChance=0", "lossChance=0"]
    const { coverage } = pass({
      seed: 1,
      sets: [...FOUR_CALM, ...ADDED_LATER, ...quick, "shareWorkers=4", "safetyMs=1000"]
    })
    for (const state of ["accept", "release", "reject", "renew", "redelivered", "deadLetter"])
      expect(coverage[`share.${state}`], state).toBeGreaterThan(0)
  })
  it("a run passes in which a node offloads its topics, and serves them from the archive", () => {
    const alone = ["voters=1", "observers=0", "topics=1", "tellers=0", "groupMembers=0", "produceEveryMs=40"]
    const quick = ["delayMs=0.5", "jitterMs=0.1", "fsyncMs=0.5", "fsyncJitterMs=0.1", "tailChance=0", "lossChance=0"]
    const tiers = ["tiers=true", "toggleEveryMs=0", "losesMajority=false", "restoredNodes=0", "safetyMs=500"]
    const { coverage } = pass({ seed: 1, sets: [...FOUR_CALM, ...ADDED_LATER, ...alone, ...quick, ...tiers] })
    for (const state of ["offloaded", "cold read", "cold search"])
      expect(coverage[`tier.${state}`], state).toBeGreaterThan(0)
  })
  it("a run passes in which a cluster archives to a failing store, and is restored", () => {
    const quick = ["delayMs=0.5", "jitterMs=0.1", "fsyncMs=0.5", "fsyncJitterMs=0.1", "tailChance=0", "lossChance=0"]
    const archive = ["archives=true", "storeFaultEveryMs=100", "faultMs=50", "restoredNodes=1", "tellers=1", "voters=3"]
    const { coverage } = pass({ seed: 1, sets: [...FOUR_CALM, ...ADDED_LATER, ...quick, ...archive] })
    for (const state of ["fault.store", "client.transactions", "archive.restored"])
      expect(coverage[state], state).toBeGreaterThan(0)
  })
  it.each(kept)("$seed passes: $why", ({ seed, sets }) => void pass({ seed, sets: [...ADDED_LATER, ...sets] }))
})
