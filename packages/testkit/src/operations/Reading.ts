/** Reads and waits for a topic's records. */

import { listTransactions } from "@chronik-effect/client/admin/TransactionAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { hasFramedPart } from "@chronik-effect/schemas/records/FramedParts.ts"
import { Effect } from "effect"
import { inCall } from "../harness/CallerSignal.ts"
import type { Harness } from "../harness/Harness.ts"
import { callClient, withClient } from "../harness/KitClient.ts"
import { boundsOf, partitionsOf, readRanges } from "./Ranges.ts"
import type { DecodedViews } from "./RecordTypes.ts"
import { deadLetterSources, skipBackoff } from "./Retries.ts"
import type { Decode } from "./Schemas.ts"
import { counted } from "./Text.ts"
import { lookUpTopic, noSuchPartition, noSuchTopic, requireTopic } from "./Topics.ts"
import { type Outcome, waitFor } from "./Wait.ts"

const topicBounds = (client: KafkaClient, name: string) =>
  Effect.flatMap(requireTopic(client, name), (topic) =>
    boundsOf(
      client,
      partitionsOf(topic).map((partition) => ({ topic: name, partition }))
    )
  )

/** Returns a sentence about a transaction whose markers are still being written, if there is one. */
const pendingMarkers = (client: KafkaClient): Effect.Effect<string | undefined, ClientError> =>
  Effect.map(listTransactions(client), (transactions) => {
    const ending = transactions.find(({ transactionState }) => transactionState.startsWith("Prepare"))
    return ending && `"${ending.transactionalId}" is in ${ending.transactionState}.`
  })

/**
 * Waits for the markers of the transactions that have ended. A producer's commit is acknowledged before they are
 * written, and a test expects to see its records at once.
 */
async function afterMarkers(harness: Harness, name: string): Promise<void> {
  const wait = inCall(waitFor<void>)
  const bounds = await callClient(harness, (client) => topicBounds(client, name))
  if (bounds.every(({ stable, end }) => stable === end)) return
  const check = () =>
    Effect.map(withClient(harness, pendingMarkers), (saw): Outcome<void> => (saw ? { saw } : { value: undefined }))
  return wait(harness, { what: "the markers of a transaction", check })
}

export async function offsets(
  harness: Harness,
  name: string
): Promise<Array<{ readonly partition: number; readonly start: number; readonly end: number }>> {
  await afterMarkers(harness, name)
  const bounds = await callClient(harness, (client) => topicBounds(client, name))
  return bounds.map(({ start, end }, partition) => ({ partition, start, end }))
}

export interface Selection<A> {
  readonly topic: string
  readonly partition: number | undefined
  readonly committedOnly: boolean
  /** Converts a record, or returns undefined to leave it out. It is called once per record. */
  readonly select: (partition: number, record: ReadRecord, decoded: DecodedViews) => A | undefined
}

/** What has been read of one topic. A wait continues where its previous check ended. */
class Progress<A> {
  readonly #harness: Harness
  readonly #selection: Selection<A>
  readonly #partitions: Array<{ next: number; readonly selected: Array<A> }> = []
  #topicId = ""
  #decode: Decode | undefined = undefined
  leftOut = 0
  hasOpenTransaction = false

  constructor(harness: Harness, selection: Selection<A>) {
    this.#harness = harness
    this.#selection = selection
  }

  /** Returns nothing if no record names a schema, or if the broker has no registry. */
  readonly #decodeAll = Effect.fnUntraced({ self: this }, function* (stored: ReadonlyArray<ReadRecord>) {
    if (!stored.some(hasFramedPart)) return []
    const { makeDecode } = yield* Effect.promise(() => import("./Schemas.ts"))
    this.#decode ??= yield* makeDecode(this.#harness)
    return this.#decode === undefined ? [] : yield* Effect.forEach(stored, this.#decode)
  })

  /** Reads what is new, and returns the number of selected records. */
  readonly advance = Effect.fnUntraced({ self: this }, function* (client: KafkaClient, metadata: TopicMetadata) {
    const { topic, partition: only, committedOnly, select } = this.#selection
    if (metadata.topicId !== this.#topicId) {
      this.#topicId = metadata.topicId
      this.#partitions.length = 0
      this.#decode = undefined
      this.leftOut = 0
    }
    const places = (only === undefined ? partitionsOf(metadata) : [only]).map((partition) => ({ topic, partition }))
    const logs = yield* boundsOf(client, places)
    this.hasOpenTransaction = committedOnly && logs.some(({ stable, end }) => stable < end)
    const ranges = logs.map(({ start, stable, end }, at) => {
      const { partition } = places[at]!
      return {
        partition,
        from: Math.max(this.#partitions[partition]?.next ?? 0, start),
        end: committedOnly ? stable : end
      }
    })
    for (const [index, stored] of (yield* readRanges(client, metadata, ranges, committedOnly)).entries()) {
      const { partition, from, end } = ranges[index]!
      this.#partitions[partition] ??= { next: 0, selected: [] }
      const read = this.#partitions[partition]
      const decoded = yield* this.#decodeAll(stored)
      for (const [at, record] of stored.entries()) {
        const selected = select(partition, record, decoded[at] ?? {})
        if (selected === undefined) this.leftOut++
        else read.selected.push(selected)
      }
      read.next = Math.max(from, end)
    }
    return this.#partitions.reduce((sum, { selected }) => sum + selected.length, 0)
  })

  /** Returns all selected records by partition and offset. */
  selected(): Array<A> {
    return this.#partitions.flatMap(({ selected }) => selected)
  }
}

export async function records<A>(harness: Harness, selection: Selection<A>): Promise<Array<A>> {
  await afterMarkers(harness, selection.topic)
  return callClient(harness, (client) =>
    Effect.flatMap(requireTopic(client, selection.topic), (topic): Effect.Effect<Array<A>, Error> => {
      const { partition = 0 } = selection
      const progress = new Progress(harness, selection)
      return partition < topic.partitions.length
        ? Effect.map(progress.advance(client, topic), () => progress.selected())
        : Effect.fail(new Error(noSuchPartition(topic, partition)))
    })
  )
}

export function waitForRecords<A>(
  harness: Harness,
  selection: Selection<A>,
  count: number,
  timeoutMs: number | undefined
): Promise<Array<A>> {
  const { topic: name, partition } = selection
  const progress = new Progress(harness, selection)
  const check = Effect.fnUntraced(function* (client: KafkaClient): Effect.fn.Return<Outcome<Array<A>>, ClientError> {
    const topic = yield* lookUpTopic(client, name)
    if (topic === undefined) return { saw: yield* noSuchTopic(client, name) }
    if (partition !== undefined && partition >= topic.partitions.length)
      return { saw: noSuchPartition(topic, partition) }
    const found = yield* progress.advance(client, topic)
    if (found >= count) {
      if (!progress.hasOpenTransaction) return { value: progress.selected() }
      // The transaction's commit may already have been acknowledged, and the result must then include its records.
      const saw = yield* pendingMarkers(client)
      if (saw !== undefined) return { saw }
      yield* progress.advance(client, topic)
      return { value: progress.selected() }
    }
    const sources = yield* deadLetterSources(client, harness, name)
    if (sources.length > 0 && (yield* progress.advance(client, topic)) < count)
      for (const view of sources) yield* skipBackoff(client, harness, view)
    const others = progress.leftOut === 0 ? "" : `, and ${progress.leftOut} that "where" rejected`
    const open = progress.hasOpenTransaction ? " An open transaction hides further records." : ""
    return { saw: `Found ${counted(found, "record")}${others}.${open}` }
  })
  const what = `${counted(count, "record")} in ${partition === undefined ? "" : `partition ${partition} of `}topic "${name}"`
  return waitFor(harness, { what, timeoutMs, check: () => withClient(harness, check) })
}
