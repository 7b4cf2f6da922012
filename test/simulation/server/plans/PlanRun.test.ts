/** Every kind of plan comes true. `FROM` and `SEEDS` select the further seeds. */
import { existsSync, readFileSync } from "node:fs"
import { Change } from "@chronik-effect/core/admin/PlanRpcs.ts"
import { KINDS } from "@chronik-effect/plans/kinds/Kinds.ts"
import { expect, it } from "vitest"
import { inSource, PACKAGES } from "../../../tidy/Layers.ts"
import { listFiles, REPOSITORY } from "../../../tidy/Source.ts"
import { CASES, type Call } from "./Cases.ts"
import { planRun } from "./PlanRun.ts"

const CALLS = Object.keys(CASES) as Array<Call>
/** Most of these seeds have found a fault. The other kinds run with seed 2. */
const FIXED_SEEDS: Partial<Record<Call, ReadonlyArray<number>>> = {
  alterConfigs: [1, 2, 5, 17],
  reassign: [22],
  resetGroup: [6]
}
const FROM = Number(process.env.FROM ?? 100)
const FURTHER_SEEDS = Array.from({ length: Number(process.env.SEEDS ?? 4) }, (_, i) => FROM + i)

/** The files with a kind that the admin API has no plan for, each with the test that compares its plan with its outcome. */
const OTHER_KINDS: Readonly<Record<string, string>> = {
  "packages/cli/src/commands/cluster/ClusterMoves.ts": "test/acceptance/clusterGrowth.test.ts",
  "packages/plans/src/apply/Creations.ts": "packages/plans/test/apply/Checks.test.ts",
  "packages/plans/src/kinds/GroupsByPrefix.ts": "packages/plans/test/kinds/GroupsByPrefix.test.ts",
  "packages/plans/src/kinds/Logins.ts": "test/security/otherLogins.test.ts",
  "packages/plans/src/kinds/Restore.ts": "test/archive/restorePlans.test.ts",
  "packages/plans/src/kinds/TopicCreation.ts": "packages/console/test/guards.test.ts"
}

const faultsOf = (call: Call, seed: number): ReadonlyArray<string> =>
  planRun({ call, seed }).flatMap(({ faults }) => faults)

it("has a case for every change of the admin API, and a test for every other kind", () => {
  const calls = [...Change.members.map(({ fields }) => fields.call.literal), ...Object.keys(KINDS)]
  expect(new Set(CALLS)).toEqual(new Set(calls))
  const others = listFiles(...PACKAGES.map(inSource)).filter((path) => {
    const text = readFileSync(`${REPOSITORY}/${path}`, "utf8")
    // A kind's type begins with that of its change.
    const changes = [...text.matchAll(/(?::|Omit<) ?Kind<\s*([^,]+),/g)].map(([, change]) => change!)
    const isOfAdminApi = (change: string): boolean =>
      /^(C|ChangeOf<.*)$/.test(change) || text.includes(`type ${change} = ChangeOf<`)
    return text.includes("engine/Plan.ts") && /^\s+decide:/m.test(text) && !changes.every(isOfAdminApi)
  })
  expect(others.toSorted()).toEqual(Object.keys(OTHER_KINDS))
  expect(Object.values(OTHER_KINDS).filter((test) => !existsSync(`${REPOSITORY}/${test}`))).toEqual([])
})

it.for(CALLS)("the plans of %s come true", (call) => {
  const rounds = (FIXED_SEEDS[call] ?? [2]).flatMap((seed) => planRun({ call, seed }))
  expect(rounds.flatMap(({ faults }) => faults)).toEqual([])
  expect(rounds.filter(({ isApplied, plan }) => isApplied && plan.effects.length > 0)).not.toHaveLength(0)
})

it.for(CALLS.flatMap((call) => FURTHER_SEEDS.map((seed) => [call, seed] as const)))(
  "the plans of %s come true with seed %i",
  { tags: ["full"] },
  ([call, seed]) => expect(faultsOf(call, seed)).toEqual([])
)
