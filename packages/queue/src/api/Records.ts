/** Converts between jobs and Kafka records, and carries the trace context from a job to the jobs that it sends. */
import { AsyncLocalStorage } from "node:async_hooks"
import { type Content, headerText, splitHistory } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { CHOSEN_ID_HEADER, ID_HEADER, jobIdOf, type Place, shownIdOf } from "@chronik-effect/client/jobs/JobId.ts"
import { mismatch } from "@chronik-effect/core/base/Arguments.ts"
import { DEAD_LETTER_HEADER_PREFIX } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import type { Job, SendOptions, WorkOptions } from "./Types.ts"

/** The headers of the job whose handler is running. */
export const runningHeaders = new AsyncLocalStorage<Job["headers"] | undefined>()

const isIdHeader = (name: string): boolean => name === ID_HEADER || name === CHOSEN_ID_HEADER

const OPAQUE = / ((Shared)?ArrayBuffer|DataView|Blob|File|Promise|(Weak)?(Map|Set)|RegExp|(Async)?Generator)]$/
const lenient = new TextDecoder("utf-8", { ignoreBOM: true })
const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })

const STORED_EMPTY = / (Iterator|Headers|FormData|URLSearchParams|Error)]$/
const warned = new Set<string>()

/** The job is still sent, because the rest of it may be all that its handler needs. */
export function warnOnce(problem: string): void {
  if (!warned.has(problem)) process.emitWarning(`chronik-effect/queue: send(): ${problem}`)
  warned.add(problem)
}

function utf8Of(text: string): Uint8Array {
  if (!text.isWellFormed()) warnOnce("an unpaired surrogate in a key or header is stored as U+FFFD.")
  return Buffer.from(text)
}

/** Rejects objects such as a `Map` or a `Promise`, which JSON would store as `{}`, and warns about other losses. */
function withoutLoss(key: string, value: unknown): unknown {
  if (typeof value === "number" && !Number.isFinite(value)) warnOnce(`JSON stores ${value} as null.`)
  if (typeof value !== "object" || value === null) return value
  const tag = Object.prototype.toString.call(value)
  const kind = STORED_EMPTY.exec(tag)?.[1]
  if (kind !== undefined) warnOnce(`JSON drops the content of this ${kind} object. Convert it to plain data.`)
  if (!OPAQUE.test(tag)) return value
  throw new TypeError(`send(): ${mismatch(key === "" ? "value" : `the field "${key}"`, "a JSON value", value)}`)
}

function bytesOf(value: unknown): Uint8Array {
  // Copied, because the caller may reuse its buffer before the batch is built.
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice()
  const json: string | undefined = JSON.stringify(value, withoutLoss)
  if (json === undefined) throw new TypeError(`send(): ${mismatch("value", "a JSON value or a Uint8Array", value)}`)
  // Small buffers share a pool, which takes less of the heap.
  return Buffer.from(json)
}

export function recordOf(value: unknown, { key, headers = {} }: SendOptions): Content {
  const { traceparent, tracestate } = ("traceparent" in headers ? undefined : runningHeaders.getStore()) ?? {}
  return {
    key: key === undefined ? null : utf8Of(key),
    value: bytesOf(value),
    headers: Object.entries({ traceparent, tracestate, ...headers }).flatMap(([name, text]) =>
      text === undefined || isIdHeader(name) ? [] : [{ key: name, value: utf8Of(text) }]
    )
  }
}

/** Throws if the bytes are not in the format. A record without a value counts as empty. */
export function payloadOf(value: Uint8Array | null, format: WorkOptions["format"]): unknown {
  const bytes = value ?? new Uint8Array()
  if (format === "bytes") return new Uint8Array(bytes)
  return format === "text" ? strict.decode(bytes) : JSON.parse(strict.decode(bytes))
}

/** A worker that reads a dead-letter topic gets the ids of the dead jobs. */
export function uuidOf(place: Place, content: Content): string {
  const id = jobIdOf(place, content)
  const topic = headerText(content.headers, `${DEAD_LETTER_HEADER_PREFIX}topic`)
  if (topic === undefined || id === headerText(content.headers, ID_HEADER)) return id
  return jobIdOf(splitHistory(content)?.history ?? { ...place, topic }, content)
}

export const jobOf = (
  uuid: string,
  place: Place,
  content: Content,
  attempt: number
): Omit<Job, "value" | "signal"> => ({
  id: shownIdOf(uuid, content),
  topic: place.topic,
  partition: place.partition,
  offset: place.offset,
  key: content.key === null ? undefined : lenient.decode(content.key),
  headers: Object.fromEntries(
    content.headers
      .filter(({ key }) => !isIdHeader(key))
      .map(({ key, value }) => [key, lenient.decode(value ?? undefined)])
  ),
  timestamp: place.timestamp,
  attempt
})
