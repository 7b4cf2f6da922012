/** Admin handlers that search, tail and delete the records of a topic. */

import { everyBound, restoredBoundsAt } from "@chronik-effect/client/admin/LogBounds.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { firstOffsets, type StartAt } from "@chronik-effect/client/consume/FirstOffsets.ts"
import { watchOpenTransactions } from "@chronik-effect/client/consume/OpenTransactions.ts"
import { type FoundRecord, type PagesOptions, TopicPages } from "@chronik-effect/client/consume/TopicPages.ts"
import {
  type Decoded,
  type DecodedParts,
  decodedViewOf,
  RecordDecoder
} from "@chronik-effect/client/registry/RecordDecoder.ts"
import { RegistryClient } from "@chronik-effect/client/registry/RegistryClient.ts"
import { InvalidInput, Unavailable } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { DecodedView, ReadFrom, RecordView } from "@chronik-effect/core/admin/RecordRpcs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { hasFramedPart } from "@chronik-effect/schemas/records/FramedParts.ts"
import { Context, Effect, Option, Stream } from "effect"
import { adminErrorOf, type InternalClient, partitionsOf } from "../caller/InternalClient.ts"
import type { NodeRegistry } from "./NodeRegistry.ts"
import { WarnCaller } from "./PlanHandlers.ts"
import { RecordSearch } from "./RecordSearch.ts"

const PART_BYTES = 1024 * 1024
/** A smaller `valueBytesMax` does not truncate the JSON of a key. */
const KEY_JSON_BYTES_MIN = 65_536

const startOf = (from: typeof ReadFrom.Type): StartAt => {
  if (from === "earliest") return { _tag: "Time", timestampMs: Admin.EARLIEST }
  if (from === "latest") return { _tag: "Time", timestampMs: Admin.LATEST }
  if ("offset" in from) return { _tag: "Offset", offset: from.offset }
  return "last" in from
    ? { _tag: "Last", count: from.last }
    : { _tag: "Time", timestampMs: Admin.timestampOf(from.timeMs) }
}

const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })
const lenient = new TextDecoder()

/**
 * Decodes UTF-8, or returns undefined if the bytes are invalid. If truncation has split the last character, its bytes
 * are dropped.
 */
const textOf = (bytes: Uint8Array, isTruncated: boolean): string | undefined => {
  for (let dropped = 0; dropped < (isTruncated ? 4 : 1); dropped++) {
    try {
      return strict.decode(bytes.subarray(0, bytes.length - dropped))
    } catch {
      // Retry without the last byte.
    }
  }
  return undefined
}

const headerValueOf = (bytes: Uint8Array | null): { value: string | null; valueBase64?: string } => {
  const value = bytes === null ? null : textOf(bytes, false)
  return value !== undefined
    ? { value }
    : { value: lenient.decode(bytes!), valueBase64: Buffer.from(bytes!).toString("base64") }
}

export const viewOf = (topic: string, record: FoundRecord, valueBytesMax: number): RecordView => {
  const base64: Array<"key" | "value"> = []
  const field = (name: "key" | "value", bytes: Uint8Array | null, bytesMax: number): string | null => {
    if (bytes === null) return null
    const part = bytes.subarray(0, bytesMax)
    const text = textOf(part, part.length < bytes.length)
    if (text !== undefined) return text
    base64.push(name)
    return Buffer.from(part).toString("base64")
  }
  const key = field("key", record.key, Number.POSITIVE_INFINITY)
  const value = field("value", record.value, valueBytesMax)
  const valueBytes = record.value?.length ?? 0
  return {
    topic,
    partition: record.partition,
    offset: record.offset,
    timestampMs: record.timestamp,
    key,
    value,
    ...(base64.length === 0 ? {} : { base64 }),
    headers: record.headers.map((header) => ({
      name: header.key,
      ...(header.keyBytes && { nameBase64: Buffer.from(header.keyBytes).toString("base64") }),
      ...headerValueOf(header.value)
    })),
    valueBytes,
    ...(valueBytes > valueBytesMax && {
      truncatedAt: Buffer.byteLength(value ?? "", base64.includes("value") ? "base64" : "utf8")
    })
  }
}

const startOfText = (text: string, bytesMax: number): string =>
  Buffer.byteLength(text) <= Math.max(0, bytesMax)
    ? text
    : (textOf(Buffer.from(text.slice(0, bytesMax)).subarray(0, bytesMax), true) ?? "")

const truncatedViewOf = (decoded: Decoded, bytesMax: number): DecodedView => {
  if (decoded.json === undefined) return decodedViewOf(decoded)
  const json = startOfText(decoded.json, bytesMax)
  const readable = decoded.readable && startOfText(decoded.readable, bytesMax)
  return {
    ...decodedViewOf(decoded),
    json,
    ...(decoded.readable !== undefined && decoded.readable !== decoded.json && { readable }),
    ...((json !== decoded.json || readable !== decoded.readable) && { truncated: true })
  }
}

/** A key is not truncated like a value, but its JSON needs a limit, because a few bytes can decode to megabytes. */
export const decodedViewsOf = ({ key, value }: DecodedParts, valueBytesMax: number) => ({
  ...(key && { decodedKey: truncatedViewOf(key, Math.max(valueBytesMax, KEY_JSON_BYTES_MIN)) }),
  ...(value && { decodedValue: truncatedViewOf(value, valueBytesMax) })
})

const exactBytesOf = ({ key, value, headers }: FoundRecord): RecordView["bytes"] => ({
  key,
  value,
  headers: headers.map((header) => ({ name: header.key, value: header.value }))
})

interface Found {
  readonly record: FoundRecord
  readonly parts: DecodedParts
}

/** A compressed batch can be much larger than a page. Only one part at a time becomes JSON, and a line of the response. */
function* partsOfPage(page: ReadonlyArray<FoundRecord>): Generator<ReadonlyArray<FoundRecord>> {
  let from = 0
  let bytes = 0
  for (const [at, { key, value }] of page.entries()) {
    bytes += (key?.length ?? 0) + (value?.length ?? 0)
    if (bytes < PART_BYTES && at < page.length - 1) continue
    yield page.slice(from, at + 1)
    from = at + 1
    bytes = 0
  }
}

/** Decodes a page in slices, as the reader asks for them. */
const decodePage = (decoder: RecordDecoder | undefined, page: ReadonlyArray<FoundRecord>): Stream.Stream<Found> =>
  decoder === undefined || !page.some(hasFramedPart)
    ? Stream.fromArray(page.map((record) => ({ record, parts: {} })))
    : Stream.paginate(0, (from) =>
        Effect.map(decoder.decodeSome(page, from), (slice) => {
          const next = from + slice.length
          const found = slice.map((parts, at) => ({ record: page[from + at]!, parts }))
          return [found, next < page.length ? Option.some(next) : Option.none()] as const
        })
      )

/** A restore is not worth waiting for within a call, but a later call succeeds. */
export const readErrorOf = (error: ClientError): ReturnType<typeof adminErrorOf> =>
  error.code === ErrorCode.OFFSET_NOT_AVAILABLE
    ? new Unavailable({ message: error.message, code: "OFFSET_NOT_AVAILABLE" })
    : adminErrorOf(error)

/** Gives the caller of the present call its findings, outside the stream, which has only records. */
export const ReportFindings = Context.Reference<((findings: ReadonlyArray<Finding>) => void) | undefined>(
  "chronik/admin/ReportFindings",
  { defaultValue: () => undefined }
)

/** Warns a caller that has read up to an open transaction. */
const warningAbout = (findings: ReadonlyArray<Finding>): Stream.Stream<never> =>
  Stream.fromEffectDrain(
    WarnCaller.useSync((warn) => {
      if (findings.length === 0) return
      const facts = findings.map(({ message }) => message).join(" ")
      warn?.(`The records are incomplete. ${facts} To find the transaction, call "producers" and "transactions".`)
    })
  )

const readTopic = (kafka: InternalClient, request: Input<"Records">, decoder: RecordDecoder | undefined) =>
  Effect.gen(function* () {
    const { topic, follow = false, valueBytesMax = Number.POSITIVE_INFINITY } = request
    const client = yield* kafka.dedicated
    const { topicId, partitions: placed } = yield* client.placement(topic)
    const known = placed.map((one) => one.partitionIndex)
    const partitions = [...new Set(request.partitions ?? known)]
    const unknown = partitions.find((partition) => !known.includes(partition))
    if (unknown !== undefined) {
      const message = `Topic "${topic}" has no partition ${unknown}. Its partitions are 0 to ${known.length - 1}.`
      return yield* new InvalidInput({ message })
    }
    const start = startOf(request.from ?? (follow ? "latest" : "earliest"))
    const hiddenBeyond = yield* watchOpenTransactions(client, topic, follow ? [] : partitions)
    const ends = follow
      ? undefined
      : yield* everyBound(client, topic, restoredBoundsAt(client, topic, partitions, Admin.LATEST))
    const hidden = yield* hiddenBeyond(Array.from(ends ?? [], ([partition, { offset }]) => [partition, offset]))
    yield* ReportFindings.useSync((report) => report?.(hidden))
    const knownEnds = ends && partitions.map((partition) => ends.get(partition)!.offset)
    const firsts = yield* firstOffsets(client, { topic, topicId, partitions, ends: knownEnds }, start)
    const starts = new Map(partitions.map((partition, at) => [partition, firsts[at]!]))
    const search = new RecordSearch(request.search ?? "", decoder !== undefined)
    const select: PagesOptions["select"] = request.search
      ? (batch, { from, end }) => inSlices(search.candidates(batch, from, end))
      : undefined
    const pages = new TopicPages(client, yield* Effect.scope, { topic, topicId, starts, ends, select })
    const unfiltered = Stream.paginate(pages, () =>
      Effect.map(pages.next, (found) => [found, pages.isDone ? Option.none() : Option.some(pages)] as const)
    )
    const records = Stream.chunks(unfiltered).pipe(
      Stream.flatMap((page) => Stream.fromIterable(partsOfPage(page))),
      Stream.flatMap((page) => decodePage(decoder, page)),
      Stream.filter(({ record, parts }) => search.matches(record, parts)),
      Stream.concat(warningAbout(hidden))
    )
    const limited = request.limit === undefined ? records : Stream.take(records, Math.max(0, request.limit))
    return Stream.map(limited, ({ record, parts }): RecordView => {
      const view = { ...viewOf(topic, record, valueBytesMax), ...decodedViewsOf(parts, valueBytesMax) }
      return request.bytes === true ? { ...view, bytes: exactBytesOf(record) } : view
    })
  })

/** The offset that means the high watermark in Kafka's protocol. */
const ALL = -1

/** Each stream has its own decoder, so that no schema and no failure is remembered beyond one call. */
export const decoderOf = (registry: NodeRegistry | undefined, { decode = true, readable }: Input<"Records">) =>
  registry !== undefined && decode ? new RecordDecoder(new RegistryClient(registry.transport), { readable }) : undefined

/** The streams of records that are open. Users may fill only half of the limit. */
export interface OpenStreams {
  count: number
}

/** Returns an effect that counts a stream until its scope closes, and fails if the node lacks the memory for it. */
export const streamLimit = (streams: OpenStreams, isUser: boolean) => {
  const limit = Math.ceil(MEMORY.recordStreams / (isUser ? 2 : 1))
  const message =
    `This node has memory for ${limit} streams of records, and all are in use. ` +
    "Close streams that are no longer needed, or give the node more memory."
  return Effect.acquireRelease(
    Effect.suspend(() =>
      streams.count < limit
        ? Effect.succeed(streams.count++)
        : Effect.fail(new Unavailable({ message, reason: { _tag: "overloaded" } }))
    ),
    () => Effect.sync(() => streams.count--)
  )
}

export const recordHandlers = (
  kafka: InternalClient,
  registry: NodeRegistry | undefined,
  admit: ReturnType<typeof streamLimit>
) => ({
  DeleteRecords: ({ topic, partition, offset = ALL }: Input<"DeleteRecords">) =>
    Effect.map(
      Effect.andThen(
        partitionsOf(kafka, topic, [partition]),
        kafka((client) => Admin.deleteRecordsBelow(client, topic, [{ partition, offset }]))
      ),
      ([startOffset]) => ({ startOffset: startOffset! })
    ),
  Records: (request: Input<"Records">) =>
    Stream.unwrap(Effect.andThen(admit, readTopic(kafka, request, decoderOf(registry, request)))).pipe(
      Stream.mapError((error) => (error._tag === "ClientError" ? readErrorOf(error) : error))
    )
})
