/**
 * Runs the regression seeds, and the first few seeds. `seeds.json` holds `{ seed, sets, why }`: `why` describes the
 * bug, and `sets` pins the options that the failure depended on, so that later changes to the draws do not lose it.
 */
import { readFileSync } from "node:fs"
import { describe, expect, it } from "vitest"
import { DEFAULT_WORLD, type Job, loadWorld, runJob } from "./hunt/Jobs.ts"
import { renderFailure } from "./hunt/Summary.ts"

interface KeptSeed extends Job {
  readonly why: string
}

const FIRST_SEEDS = 25
/** Faults that the regression seeds were recorded without. */
const ADDED_LATER = ["aged=false", "lagsInMove=false", "slowFsyncMs=0", "linkBytesPerMs=0"]

const kept = JSON.parse(readFileSync(new URL("./seeds.json", import.meta.url), "utf8")) as ReadonlyArray<KeptSeed>
const run = await loadWorld(DEFAULT_WORLD)

const expectToPass = (job: Job): void => {
  const result = runJob(run, job)
  expect(result.ok, result.ok ? "" : renderFailure(result, job.sets)).toBe(true)
  expect(result.events).toBeGreaterThan(0)
}

describe("a regression seed", () => {
  it("has a reason and is listed once", () => {
    for (const { why } of kept) expect(why.length).toBeGreaterThan(10)
    expect(new Set(kept.map(({ seed, sets }) => `${seed} ${sets.join(" ")}`)).size).toBe(kept.length)
  })
  for (const { seed, sets, why } of kept)
    it(`${seed}: ${why}`, () => expectToPass({ seed, sets: [...ADDED_LATER, ...sets] }))
})

describe("the first seeds", () => {
  for (let seed = 1; seed <= FIRST_SEEDS; seed++) it(`${seed}`, () => expectToPass({ seed, sets: [] }))

  it("run the same way twice", () => {
    const once = runJob(run, { seed: 1, sets: [] })
    expect(runJob(run, { seed: 1, sets: [] })).toEqual(once)
  })
})
