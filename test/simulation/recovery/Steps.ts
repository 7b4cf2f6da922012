/** The steps of a run. Each has a seed of its own, so that it does the same if other steps are left out. */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { weighted } from "../kernel/Draw.ts"

const STEPS = 14
const WEIGHTS = [
  ["write", 5],
  ["delete", 2],
  ["undelete", 2],
  ["restore", 2],
  ["restore-at", 3],
  ["restore-same", 1],
  ["abandon", 1],
  ["rehearse", 1],
  ["staging", 1],
  ["move", 1],
  ["go-back", 1],
  ["stale-copy", 1],
  ["look-back", 1],
  ["fast-clock", 1],
  ["fast-rival", 1],
  ["consume", 1],
  ["retire", 1],
  ["doctor", 2],
  ["wait", 2],
  ["clients", 2],
  ["overlap", 1],
  ["outage", 1],
  ["flaky-store", 1],
  ["trim", 2]
] as const

export interface Step {
  readonly kind: (typeof WEIGHTS)[number][0]
  readonly seed: number
}

/** The shortest runs that have shown a fault. */
export const REGRESSIONS: ReadonlyArray<string> = [
  // An attempt hid the records that it had left out, or blocked the next one.
  "restore-at:517,restore:26",
  "restore-at:517,restore-at:439",
  // The timeline with those records expired.
  "restore-at:439,write:1",
  // After a move, a retired or expired attempt counted as history.
  "restore-at:439,move:1,retire:1,restore:26",
  "restore-at:439,move:1,retire:1,wait:73,restore:26",
  // Once production's last writer had expired, an old rehearsal stood in for it.
  "staging:18,write:782,restore:26,restore:26,wait:714,restore:26",
  // A deletion after a move made every restore ask.
  "move:1,delete:1,undelete:1",
  // A topic that was deleted before a cluster's restore was not found.
  "delete:1,restore:26,undelete:1",
  // The plan did not name a topic that was deleted and created again after its point.
  "write:50,delete:693,restore-at:332,go-back:465,undelete:634,restore-same:215",
  // Among rivals, the advice to remove --restore-timeline led back to the question.
  "restore-at:340,write:909,wait:511,go-back:697,wait:268,staging:142,restore-same:481",
  // With a leftover --hold-upgrade, the restored timeline never expired.
  "restore:1",
  // One record in a discarded attempt made every later restore ask, and hid what that attempt had left out.
  "clients:1,restore-at:517,restore-at:439,doctor:1,restore:26",
  "clients:1,restore-at:517,restore:26",
  // A copy of old disks, a rehearsal without writes, and an attempt whose clock was ahead displaced production.
  "stale-copy:1,restore:26",
  "restore:26,write:1,look-back:1,restore:26",
  "restore:26,write:1,look-back:2,restore:26",
  "fast-clock:1,write:1,restore:26",
  "fast-clock:1,wait:1,restore:26",
  // After that attempt, the writes of a cluster that had moved or returned seemed older than an earlier restore.
  "fast-clock:449,restore-at:524,move:485,clients:646,restore-same:448",
  "fast-clock:449,restore-at:524,move:485,write:1,retire:1,retire:2,restore:26",
  "fast-clock:449,restore-at:524,write:1,go-back:1,write:1,restore:26",
  // So did those of a cluster that ran all along.
  "restore:26,write:1,fast-rival:1,restore:26",
  // After a fault of the store, a restore sent another document than in its first try.
  "abandon:455,move:583,overlap:133,retire:537,delete:538,restore-at:218,overlap:216,move:454,fast-clock:39,flaky-store:289,rehearse:388",
  // The ledger took a point from just before a deletion for one after it.
  "stale-copy:950,delete:964,restore-at:968",
  // The ledger demanded a point for a time at which a retired cluster may have been production.
  "restore:852,wait:256,abandon:961,retire:903,abandon:604,restore-at:926",
  // The old cluster was still running, without clients.
  "overlap:1,restore:26",
  // A staging cluster's write displaced an idle production, also before that had taken a write of its own.
  "staging:18,wait:73,restore:26",
  "restore:26,staging:18,wait:73,restore:26",
  // The plan hid a topic that only a rehearsal still had, and took a recreated topic for its predecessor.
  "rehearse:672,delete:235,wait:746,restore-at:423",
  "overlap:513,clients:841,delete:131,restore:95,go-back:767,wait:932,abandon:688",
  // The plan hid the deleted records of an earlier cluster, and those of the points after its own.
  "trim:1,restore:26,restore:26",
  "write:1,write:1,trim:1,restore-at:517"
]

export function drawSteps(seed: number): ReadonlyArray<Step> {
  const random = new Prng(seed)
  return Array.from({ length: STEPS }, () => ({ kind: weighted(random, WEIGHTS)!, seed: random.below(1_000) }))
}

export const formatSteps = (steps: ReadonlyArray<Step>): string =>
  steps.map(({ kind, seed }) => `${kind}:${seed}`).join(",")

export const parseSteps = (text: string): ReadonlyArray<Step> =>
  text
    .split(",")
    .filter(Boolean)
    .map((word) => {
      const [name, seed = "0"] = word.split(":")
      const [kind] = WEIGHTS.find(([one]) => one === name) ?? []
      if (kind === undefined) throw new Error(`"${name}" is no step. Use ${WEIGHTS.map(([one]) => one).join(", ")}.`)
      return { kind, seed: Number(seed) }
    })
