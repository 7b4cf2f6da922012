import { describe, expect, it } from "vitest"
import {
  BATCH_CASES,
  CHECKPOINT_CASES,
  decide,
  EDIT_CASES,
  FILE_CASES,
  matchingRows,
  sizeOf,
  type Table
} from "../../src/log/RecoveryCases.ts"

const combinations = <Facts, Decision>({ facts }: Table<Facts, Decision>): ReadonlyArray<Facts> => {
  let all: ReadonlyArray<Partial<Facts>> = [{}]
  for (const fact in facts) all = all.flatMap((known) => facts[fact].map((value) => ({ ...known, [fact]: value })))
  // Every fact has been given a value.
  return all as ReadonlyArray<Facts>
}

/** Checks that the table is complete and unambiguous, and that each rule holds for all facts. */
const describeTable = <Facts, Decision>(
  name: string,
  table: Table<Facts, Decision>,
  count: number,
  rules: Record<string, (facts: Facts, decision: Decision) => boolean>
) =>
  describe(name, () => {
    const all = combinations(table)
    it(`has exactly one row for each of the ${count} combinations of facts, and no unreachable row`, () => {
      expect(all).toHaveLength(count)
      expect(all.filter((facts) => matchingRows(table, facts).length !== 1)).toEqual([])
      expect(new Set(all.flatMap((facts) => matchingRows(table, facts)))).toEqual(new Set(table.rows))
    })
    it.each(Object.entries(rules))("%s", (_, holds) => {
      expect(all.filter((facts) => !holds(facts, decide(table, facts)))).toEqual([])
    })
  })

const starts = (decision: string) => decision === "replay" || decision === "rewriteCheckpoint"

describeTable("CHECKPOINT_CASES", CHECKPOINT_CASES, 8, {
  "a node never starts if records between the checkpoint and the WAL are missing": (facts, decision) =>
    facts.startsInTime || !starts(decision),
  "a node never starts if synced records are missing": (facts, decision) =>
    facts.reachesCheckpoint || !facts.wasSynced || !starts(decision),
  "a checkpoint that is ahead of the WAL is never left in place": (facts, decision) =>
    facts.reachesCheckpoint || decision !== "replay",
  "a node starts after any crash": (facts, decision) =>
    starts(decision) || !facts.startsInTime || (facts.wasSynced && !facts.reachesCheckpoint)
})

describeTable("EDIT_CASES", EDIT_CASES, 18, {
  "no edit is applied twice": ({ sequence }, decision) => (sequence === "applied") === (decision === "ignore"),
  "a missing edit stops the start": ({ sequence }, decision) =>
    (sequence === "later") === (decision === "checkpointLost"),
  "an unproven direct write is never trusted": ({ kind }, decision) => kind !== "unproven" || decision !== "apply",
  "only an unproven direct write can count as torn": ({ kind }, decision) =>
    kind === "unproven" || decision !== "verify",
  "a promise or a deletion is never skipped": ({ kind }, decision) => kind !== "lasting" || decision !== "skip",
  "exactly the other edits after a torn write are skipped": ({ sequence, kind, followsTorn }, decision) =>
    sequence !== "next" || kind === "lasting" || followsTorn === (decision === "skip")
})

describeTable("FILE_CASES", FILE_CASES, 32, {
  "nothing unclaimed is ever removed": ({ isClaimed }, decision) =>
    isClaimed || (decision !== "remove" && decision !== "trim"),
  "nothing claimed is set aside": ({ isClaimed }, decision) => !isClaimed || decision !== "setAside",
  "nothing listed is ever removed": ({ isListed }, decision) => !isListed || decision !== "remove",
  "only bytes beyond the listed size are trimmed": ({ size }, decision) => size === "longer" || decision !== "trim",
  "nothing of a failed replica is removed": ({ hasFailed }, decision) =>
    !hasFailed || decision === "keep" || decision === "damage",
  "damage is exactly the absence of listed bytes": ({ isListed, size }, decision) =>
    (isListed && (size === "missing" || size === "shorter")) === (decision === "damage"),
  "a healthy replica keeps no garbage": ({ isListed, size, hasFailed }, decision) =>
    hasFailed || decision !== "keep" || (isListed && size === "equal")
})

describeTable("BATCH_CASES", BATCH_CASES, 3, {
  "exactly the batches in the WAL are kept": ({ place }, decision) => (place === "inWal") === (decision === "keep"),
  "only a lost tail is given up without failing the replica": ({ place }, decision) =>
    place === "lostTail" || decision !== "truncate"
})

it("decides nothing if no row or several rows match", () => {
  const table: Table<{ readonly a: boolean }, number> = {
    facts: { a: [true, false] },
    rows: [
      [{ a: true }, 1],
      [{ a: true }, 2]
    ]
  }
  for (const a of [true, false]) expect(() => decide(table, { a })).toThrow("exactly one recovery case must match")
})

it("compares a file's size with its listed size", () => {
  expect([undefined, 4, 5, 6].map((found) => sizeOf(found, 5))).toEqual(["missing", "shorter", "equal", "longer"])
})
