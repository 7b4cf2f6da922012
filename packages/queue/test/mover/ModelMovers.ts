/** Shells for the model broker. Each yields between two requests, where the simulation can stop it or fail a request. */

import { splitWait } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { CLOCK_PARTITION, STAY_MS } from "@chronik-effect/client/jobs/JobTopics.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { type Copy, hopOf } from "../../src/mover/Copies.ts"
import { type FailedCopy, MoveMachine, type Step } from "../../src/mover/MoveMachine.ts"
import { type ModelBroker, Rejected } from "./ModelBroker.ts"

/** `blind` has no transactions, and may not read the destination. `released` is the mover of 4fcd69e. */
export type Kind = "transactional" | "plain" | "blind" | "released"
/** An idle mover yields the broker's time at which it has work again. */
export type Steps = Generator<number | undefined, void>

export interface Member {
  readonly broker: ModelBroker
  readonly random: Prng
  readonly destination: string
  readonly kind: Kind
  readonly generation: number
  readonly clockErrorMs: number
  readonly refuses: (copy: Copy) => boolean
  /** By default, a fetch returns only a few records. */
  readonly pageSize?: number
  isEnding: boolean
}

function* transact({ broker, generation }: Member, epoch: number, step: Step & { _tag: "Transact" }): Steps {
  while (broker.transaction !== undefined) yield
  const transaction = broker.begin(generation, epoch, step.offsets)
  for (const copy of step.copies) {
    yield
    broker.append(copy, transaction)
  }
  yield
  if (transaction.state !== "open") throw new Rejected()
  transaction.state = "committed"
}

function* perform(member: Member, machine: MoveMachine, epoch: number, step: Step): Steps {
  const { broker, random, clockErrorMs } = member
  const localMs = () => broker.nowMs + clockErrorMs
  if (step._tag === "Fetch") {
    const pages = step.from
      .filter(() => random.chance(0.95))
      .map((at) => broker.page(at, member.pageSize ?? random.between(1, 8)))
    yield
    return machine.confirmFetch(pages, localMs())
  }
  if (step._tag === "ReadClock") {
    const { nowMs } = broker
    broker.append({ partition: CLOCK_PARTITION, record: { key: null, value: null, headers: [] } })
    yield
    return machine.confirmClock(nowMs, localMs())
  }
  if (step._tag === "Copy") {
    const failed: Array<FailedCopy> = []
    for (const copy of step.copies) {
      if (member.refuses(copy)) failed.push({ copy, isTooLarge: false })
      else broker.append(copy)
      yield
    }
    return machine.confirmCopy(failed, localMs())
  }
  if (step._tag === "Delete") {
    for (const { partition, offset } of step.before)
      broker.waiting[partition]!.start = Math.max(broker.waiting[partition]!.start, offset)
    return machine.confirmDelete(step.before)
  }
  if (step._tag === "Search") {
    const arrived = member.kind === "blind" ? [] : [[undefined, broker.destination] as const]
    for (const [partition, log] of [...arrived, ...broker.waiting.entries()])
      for (const record of broker.read(log).records)
        if (record.timestamp >= step.sinceMs) machine.found(partition, record)
    yield
    return machine.confirmSearch(member.kind !== "blind")
  }
  if (step._tag === "Wait") {
    const hasNews = () => step.watched.some((at) => broker.page(at, 1).nextOffset > at.offset)
    while (!member.isEnding && localMs() < step.untilMs && !hasNews()) yield step.untilMs - clockErrorMs
  } else if (step._tag === "Transact") yield* transact(member, epoch, step)
  else if (step._tag === "Commit") broker.commit(member.generation, step.offsets)
  yield
  machine.confirm()
}

function* currentMover(member: Member): Steps {
  const { broker, clockErrorMs } = member
  const canTransact = member.kind === "transactional"
  const epoch = canTransact ? broker.fence() : -1
  do yield
  while (broker.transaction?.unmarked.has("offsets"))
  const machine = new MoveMachine(member.destination, [...broker.offsets.values()], broker.nowMs + clockErrorMs)
  for (;;) {
    const step = machine.next({ localMs: broker.nowMs + clockErrorMs, canTransact, isEnding: member.isEnding })
    if (step._tag === "Stop") return
    yield
    yield* perform(member, machine, epoch, step)
  }
}

/** It reads uncommitted records and unstable offsets, and overwrites intents. */
function* releasedMover(member: Member): Steps {
  const { broker } = member
  const offsets = STAY_MS.map((_, partition) => broker.offsets.get(partition)?.offset ?? 0)
  while (!member.isEnding) {
    for (const [partition, log] of [...broker.waiting.entries()].slice(1)) {
      const offset = Math.max(log.start, offsets[partition]!)
      if (offset === log.entries.length) continue
      const { record } = log.entries[offset]!
      if (record !== undefined) {
        const job = splitWait(record)
        const remainingMs = job.wait.sinceMs + job.wait.delayMs + 1 - broker.nowMs
        if (remainingMs > 0 && broker.nowMs <= record.timestamp + STAY_MS[partition]!) continue
        yield
        broker.append(remainingMs > 0 ? hopOf(job, remainingMs) : { partition: undefined, record: job.content })
        yield
      }
      offsets[partition] = offset + 1
      broker.commit(member.generation, [{ partition, offset: offset + 1, metadata: "" }])
    }
    yield broker.nowMs + 100
  }
}

export const moverOf = (member: Member): Steps => (member.kind === "released" ? releasedMover : currentMover)(member)
