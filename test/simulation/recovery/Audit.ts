/** Compares the bucket with the ledger. It reads a frozen copy, so that no sweep runs meanwhile. */
import { hasExpired } from "@chronik-effect/core/archive/Expiry.ts"
import {
  type ChosenPoint,
  choosePoint,
  type PointRequest,
  readHistories,
  type TimelineHistory
} from "@chronik-effect/transfer/archive/Points.ts"
import { committedBatches } from "@chronik-effect/transfer/import/ArchivedBatches.ts"
import { Cause, Effect, Exit, Stream } from "effect"
import { MemoryStore } from "../../../packages/transfer/test/objects/MemoryStore.ts"
import { Violation } from "../check/Checker.ts"
import { parseBatch } from "../server/archive/WrittenLogs.ts"
import type { Ledger } from "./Ledger.ts"
import type { Shell } from "./Shell.ts"

export const ARCHIVE = "s3://backups/production"

export const must = (rule: string, holds: boolean, message: string): void => {
  if (!holds) throw new Violation(rule, message)
}

const recordsAt = Effect.fnUntraced(function* (store: MemoryStore, timeline: string, atMs: number | undefined) {
  const point = yield* choosePoint(store, { timeline, atMs })
  const batches = yield* Stream.runCollect(committedBatches(store, point.timeline, point.catalog.logs))
  return batches.flatMap(({ batch }) => parseBatch(Buffer.from(batch), 0).records.map(({ value }) => value))
})

function frozen(shell: Shell): MemoryStore {
  const store = new MemoryStore()
  for (const [key, bytes] of shell.bucket(ARCHIVE).objects) store.objects.set(key, bytes)
  return store
}

/** Returns the values that a restore would get, or why it would fail. */
export function valuesAt(shell: Shell, timeline: string, atMs?: number): ReadonlyArray<string> | string {
  const exit = shell.runProgram(recordsAt(frozen(shell), timeline, atMs))
  return Exit.isSuccess(exit)
    ? exit.value.map((value) => Buffer.from(value ?? []).toString())
    : Cause.pretty(exit.cause)
}

export function pointAt(shell: Shell, request: PointRequest): ChosenPoint {
  const exit = shell.runProgram(choosePoint(frozen(shell), request))
  if (Exit.isFailure(exit)) throw new Violation("advice-fails", String(Cause.squash(exit.cause)))
  return exit.value
}

/** Returns the timeline that a restore without flags uses, or undefined if it asks. */
export function defaultTimeline(shell: Shell): string | undefined {
  const exit = shell.runProgram(choosePoint(frozen(shell), {}))
  return Exit.isSuccess(exit) ? exit.value.timeline : undefined
}

export function historiesIn(shell: Shell): ReadonlyArray<TimelineHistory> {
  const exit = shell.runProgram(readHistories(frozen(shell)))
  if (Exit.isFailure(exit)) throw new Violation("archive-unreadable", String(Cause.squash(exit.cause)))
  return exit.value
}

/** Returns for each timeline in the bucket whether it has expired. */
export const timelinesIn = (shell: Shell): ReadonlyMap<string, boolean> =>
  new Map(historiesIn(shell).map((one) => [one.id, hasExpired(one)]))

export const expiredIn = (shell: Shell): ReadonlySet<string> =>
  new Set([...timelinesIn(shell)].flatMap(([id, isExpired]) => (isExpired ? [id] : [])))

/** Checks that every record that is owed can be read from its own timeline, or from another one that is not retired. */
export function audit(shell: Shell, ledger: Ledger): void {
  const store = frozen(shell)
  const debts = ledger.debts(shell.nowMs)
  const found = new Set<string | null>()
  const errors: Array<string> = []
  const read = new Set<string>()
  for (const { record, history, atMs } of debts) {
    const key = `${history.timeline} ${atMs}`
    if (found.has(record) || read.has(key)) continue
    const exit = shell.runProgram(recordsAt(store, history.timeline, atMs))
    read.add(key)
    if (Exit.isFailure(exit)) errors.push(String(Cause.squash(exit.cause)))
    else for (const value of exit.value) found.add(value)
  }
  const lost = debts.filter(({ record }) => !found.has(record))
  if (lost.length === 0) return
  const names = lost.map(({ record, history }) => `${record} of timeline ${history.timeline}`)
  throw new Violation("record-lost", `No restore returns ${names.join(", ")}. ${errors.join(" ")}`)
}
