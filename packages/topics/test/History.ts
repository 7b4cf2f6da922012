/** Senders and handlers that note what they do, and the check of those notes. The `topics` workload uses it too. */
import assert from "node:assert/strict"
import { Effect, Schema } from "effect"
import type { Topic, TopicRecord, Topics } from "../src/index.ts"

/** The numbers of one key rise in the order of their sends. */
export const Entry = Schema.Struct({ key: Schema.String, number: Schema.Int })
export type Entry = typeof Entry.Type

interface Place {
  readonly partition: number
  readonly offset: number
  readonly value: Entry
}

export type Event =
  | ({ readonly type: "sent" } & Place)
  | { readonly type: "unsent"; readonly message: string }
  | ({ readonly type: "began" | "handled"; readonly who: string } & Place)
  /** The consumer was killed, or has learned that its group has removed it. */
  | { readonly type: "lost"; readonly who: string }

type Note = (event: Event) => void

export const PARTITIONS = 6
/** The warning of a consumer that was removed. */
export const LOST = /has lost its partitions/
/** They cover all partitions. */
const KEYS = Array.from({ length: 24 }, (_, at) => `key-${at}`)

/** Sends three records per key, again and again, until `isStopped`. It waits while it `isAhead` of the consumers. */
export function keepSending(
  topic: Topic<Entry>,
  note: Note,
  { pauseMs, isStopped, isAhead }: { pauseMs: number; isStopped: () => boolean; isAhead?: () => boolean }
): Effect.Effect<void, never, Topics> {
  const sendKey = Effect.fnUntraced(function* (key: string) {
    for (let number = 0; !isStopped(); number += 3) {
      const values = [0, 1, 2].map((at) => ({ key, number: number + at }))
      const result = yield* Effect.result(topic.sendAll(values))
      if (result._tag === "Failure") note({ type: "unsent", message: result.failure.message })
      else
        for (const [at, { partition, offset }] of result.success.entries())
          note({ type: "sent", partition, offset, value: values[at]! })
      do yield* Effect.sleep(pauseMs)
      while (isAhead?.() && !isStopped())
    }
  })
  return Effect.forEach(KEYS, sendKey, { concurrency: "unbounded", discard: true })
}

/** The handler takes a moment, so that stops and faults meet running handlers. */
export const handlerOf =
  (who: string, note: Note) =>
  ({ partition, offset, value }: TopicRecord<Entry>): Effect.Effect<void> =>
    Effect.suspend(() => {
      note({ type: "began", who, partition, offset, value })
      return Effect.map(Effect.sleep(5), () => note({ type: "handled", who, partition, offset, value }))
    })

/** Whether each partition has had a record sent and then handled, from the event at `from` on. */
export function hasFlowed(events: ReadonlyArray<Event>, from: number): boolean {
  const [firstSent, lastHandled] = [new Map<number, number>(), new Map<number, number>()]
  for (const event of events.slice(from)) {
    if (event.type === "sent") firstSent.getOrInsert(event.partition, event.offset)
    if (event.type === "handled") lastHandled.set(event.partition, event.offset)
  }
  const flowed = [...firstSent].filter(([partition, offset]) => (lastHandled.get(partition) ?? -1) >= offset)
  return flowed.length === PARTITIONS
}

/** Whether the last record of each partition is handled. */
export function hasCaughtUp(events: ReadonlyArray<Event>, log: ReadonlyArray<Place>): boolean {
  const open = new Map(log.map(({ partition, offset }) => [partition, offset]))
  for (const event of events)
    if (event.type === "handled" && open.get(event.partition) === event.offset) open.delete(event.partition)
  return open.size === 0
}

const placeOf = ({ partition, offset }: Place): string => `${partition}@${offset}`

/** The log has each confirmed record at its place, no record twice, and each key in one partition and in order. */
function checkSends(events: ReadonlyArray<Event>, log: ReadonlyArray<Place>): void {
  const values = new Map(log.map((record) => [placeOf(record), record.value]))
  const confirmed = new Set<string>()
  for (const event of events) {
    if ("value" in event) assert.deepEqual(values.get(placeOf(event)), event.value, `${event.type} ${placeOf(event)}`)
    if (event.type === "sent") confirmed.add(placeOf(event))
  }
  for (const [key, records] of Map.groupBy(log, ({ value }) => value.key)) {
    assert.equal(new Set(records.map(({ partition }) => partition)).size, 1, `${key} is in several partitions`)
    assert.equal(new Set(records.map(({ value }) => value.number)).size, records.length, `${key} has a record twice`)
    const numbers = records.flatMap((record) => (confirmed.has(placeOf(record)) ? record.value.number : []))
    assert(
      numbers.every((number, at) => at === 0 || number > numbers[at - 1]!),
      `${key} is out of order`
    )
  }
}

/** The time in which a consumer is a member without a break. */
interface Term {
  isLost: boolean
}

type Step = Extract<Event, { type: "began" | "handled" }> & { readonly term: Term }

/**
 * Each record begins after the one before it is handled. Only next to a step of a consumer that is then lost may the
 * partition go back, or have two handlers. Returns the number of repeats.
 */
function checkPartition(steps: ReadonlyArray<Step>, log: ReadonlyArray<Place>): number {
  const ranks = new Map(log.map(({ offset }, rank) => [offset, rank]))
  let [handled, repeats] = [0, 0]
  for (const [at, step] of steps.entries()) {
    const [rank, last] = [ranks.get(step.offset)!, steps[at - 1]]
    assert(rank <= handled, `${step.who} has skipped a record before ${placeOf(step)}`)
    if (step.type === "handled" && rank < handled) repeats++
    else if (step.type === "handled") handled++
    if (last === undefined) continue
    const isNext =
      step.type === "began"
        ? last.type === "handled" && rank === ranks.get(last.offset)! + 1
        : last.type === "began" && last.who === step.who && last.offset === step.offset
    const text = (one: Step): string => `${one.who} ${one.type} ${placeOf(one)}`
    if (!isNext && !last.term.isLost && !step.term.isLost) assert.fail(`${text(step)} after ${text(last)}`)
  }
  assert.equal(handled, log.length, `partition ${log[0]?.partition} has records that were never handled`)
  return repeats
}

/** Throws at a violation. `events` are in the order of time, and `log` is all that the topic has. */
export function checkHistory(events: ReadonlyArray<Event>, log: ReadonlyArray<Place>) {
  checkSends(events, log)
  const terms = new Map<string, Term>()
  const steps: Array<Step> = []
  for (const event of events) {
    if (!("who" in event)) continue
    const term = terms.getOrInsert(event.who, { isLost: false })
    if (event.type !== "lost") steps.push({ ...event, term })
    else term.isLost = terms.delete(event.who)
  }
  const stepsOf = Map.groupBy(steps, ({ partition }) => partition)
  let repeats = 0
  for (const [partition, records] of Map.groupBy(log, ({ partition }) => partition))
    repeats += checkPartition(stepsOf.get(partition) ?? [], records)
  const count = (type: Event["type"]): number => events.filter((event) => event.type === type).length
  return { records: log.length, repeats, lostConsumers: count("lost"), failedSends: count("unsent") }
}
