/**
 * Lets concurrent tasks, each about one topic or group, share their requests. Requests that wait for the same connection go out as
 * one if `MergeRules.ts` allows it, or if they are equal reads.
 *
 * **Invariant** A task gets only the response to a request that was sent after the task asked. Nothing is remembered, so
 * no task sees an older state than it would alone.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { nextSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { chunksOf } from "effect/Array"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type { ClientError } from "../connection/ClientError.ts"
import { type Connection, RequestGate } from "../connection/Connection.ts"
import { MERGE_RULES, MERGED_BYTES_MAX, MERGED_MAX, MERGED_PARTITIONS_MAX, type Subject } from "./MergeRules.ts"

/** A batch goes out once no task has asked for anything in this many turns of the event loop. */
const QUIET_TURNS = 4

interface Entry {
  readonly request: unknown
  /** The tasks that still want the response. */
  waiting: number
  /** Undefined tells a task to send its request alone. */
  readonly response: Deferred.Deferred<unknown, ClientError>
}

interface Batch {
  /** By the name of the subject. */
  readonly entries: Map<string, Entry>
  partitions: number
  bytes: number
}

type Send = (request: unknown) => Effect.Effect<unknown, ClientError>

const isEqualRead = (api: Api, a: unknown, b: unknown): boolean =>
  !api.changesState && JSON.stringify(a) === JSON.stringify(b)

function fits(api: Api, { entries, partitions, bytes }: Batch, subject: Subject, request: unknown): boolean {
  const same = entries.get(subject.name)
  if (same !== undefined) return isEqualRead(api, same.request, request)
  return (
    entries.size < MERGED_MAX &&
    partitions + (subject.partitions ?? 0) <= MERGED_PARTITIONS_MAX &&
    bytes + (subject.bytes ?? 0) <= MERGED_BYTES_MAX
  )
}

const sendBatch = Effect.fnUntraced(function* (api: Api, batch: Batch, send: Send) {
  const entries = [...batch.entries.values()].filter(({ waiting }) => waiting > 0)
  const requests = entries.map(({ request }) => request)
  const rule = entries.length > 1 ? MERGE_RULES.get(api.key)! : undefined
  const response = yield* send(rule ? rule.join(requests) : requests[0])
  const parts = rule ? rule.split(response, requests) : [response]
  for (const [at, entry] of entries.entries()) {
    assert(parts[at] !== undefined || !api.changesState, "a change is not sent a second time")
    Deferred.doneUnsafe(entry.response, Exit.succeed(parts[at]))
  }
})

class Batches {
  /** The batches that have not been sent, by their connection, and then by their API and options. */
  readonly #open = new Map<Connection, Map<string, Array<Batch>>>()
  #asked = 0

  /** The task that has opened a batch sends it, so the rule for a silent broker applies to that task's request. */
  request(
    connection: Connection,
    api: Api,
    { version, request, send }: { version: number; request: unknown; send: Send }
  ) {
    const subject =
      MERGE_RULES.get(api.key)?.subjectOf(request, version) ??
      (api.changesState ? undefined : { name: "", options: [request] })
    if (subject === undefined) return send(request)
    this.#asked++
    const byKind = this.#open.getOrInsertComputed(connection, () => new Map())
    const alike = byKind.getOrInsert(JSON.stringify([api.key, version, subject.options]), [])
    const found = alike.find((one) => fits(api, one, subject, request))
    const batch = found ?? { entries: new Map<string, Entry>(), partitions: 0, bytes: 0 }
    if (found === undefined) alike.push(batch)
    const entry = batch.entries.getOrInsertComputed(subject.name, () => {
      batch.partitions += subject.partitions ?? 0
      batch.bytes += subject.bytes ?? 0
      return { request, waiting: 0, response: Deferred.makeUnsafe() }
    })
    entry.waiting++
    const own = Effect.flatMap(Deferred.await(entry.response), (part) => (part ? Effect.succeed(part) : send(request)))
    if (found !== undefined) return Effect.onInterrupt(own, () => Effect.sync(() => entry.waiting--))
    const close = (): unknown => alike.includes(batch) && alike.splice(alike.indexOf(batch), 1)
    const sent = Effect.andThen(this.#untilQuiet(), () => {
      close()
      return sendBatch(api, batch, send)
    })
    const ended = Effect.onExit(sent, (exit) =>
      Effect.sync(() => {
        close()
        if (Exit.isSuccess(exit)) return
        const isRepeatable = Exit.hasInterrupts(exit) && !api.changesState
        for (const { response } of batch.entries.values())
          Deferred.doneUnsafe(response, isRepeatable ? Effect.undefined : exit)
      })
    )
    return Effect.andThen(ended, own)
  }

  #untilQuiet(turns = 0): Effect.Effect<void> {
    const asked = this.#asked
    return turns === QUIET_TURNS
      ? Effect.void
      : Effect.flatMap(nextSlice, () => this.#untilQuiet(asked === this.#asked ? turns + 1 : 0))
  }
}

/** Merges the requests of the fibers in `tasks`. They must not wait for records. The caller bounds their number. */
export const merging = <A, E, R>(tasks: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
  Effect.flatMap(RequestGate, (outer) => {
    const batches = new Batches()
    return Effect.provideService(tasks, RequestGate, (connection, api, version, request) => {
      const waitMs = api.changesState ? (request as { readonly timeoutMs?: number }).timeoutMs : 0
      const send: Send = (value) =>
        Effect.provideService(connection.requestIn(api, version, value as never, waitMs), RequestGate, outer)
      return batches.request(connection, api, { version, request, send })
    })
  })

/** Runs a task for each item with merged requests, a page at a time. All tasks of a page end before its first error counts. */
export const forEachMerged = Effect.fnUntraced(function* <A, B, E, R>(
  items: Iterable<A>,
  task: (item: A) => Effect.Effect<B, E, R>
): Effect.fn.Return<Array<B>, E, R> {
  const results: Array<B> = []
  for (const page of chunksOf(items, MERGED_MAX)) {
    const all = Effect.forEach(page, (item) => Effect.result(task(item)), { concurrency: "unbounded" })
    for (const result of yield* page.length > 1 ? merging(all) : all) results.push(yield* Effect.fromResult(result))
  }
  return results
})
