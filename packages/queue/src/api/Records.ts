/** Converts between jobs and Kafka records, and carries the trace context from a job to the jobs that it sends. */
import { AsyncLocalStorage } from "node:async_hooks"
import { type Content, headerText, splitHistory } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { CHOSEN_ID_HEADER, ID_HEADER, jobIdOf, type Place, shownIdOf } from "@chronik-effect/client/jobs/JobId.ts"
import { exactJson } from "@chronik-effect/core/base/ExactJson.ts"
import { DEAD_LETTER_HEADER_PREFIX } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import type { Job, SendOptions, WorkOptions } from "./Types.ts"

/** The headers of the job whose handler is running. */
export const runningHeaders = new AsyncLocalStorage<Job["headers"] | undefined>()

const isIdHeader = (name: string): boolean => name === ID_HEADER || name === CHOSEN_ID_HEADER

const lenient = new TextDecoder("utf-8", { ignoreBOM: true })
const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })

export function wellFormed(name: string, text: string): string {
  if (text.isWellFormed()) return text
  throw new TypeError(`send(): ${name} has an unpaired surrogate, which UTF-8 cannot store. Call toWellFormed() on it.`)
}

export const headerOf = (name: string, text: string): Content["headers"][number] => ({
  key: wellFormed("a header's name", name),
  value: Buffer.from(wellFormed(`headers["${name}"]`, text))
})

function bytesOf(value: unknown): Uint8Array {
  // Copied, because the caller may reuse its buffer before the batch is built.
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice()
  // Small buffers share a pool, which takes less of the heap.
  return Buffer.from(exactJson("send()", "value", value))
}

export function recordOf(value: unknown, { key, headers = {} }: SendOptions): Content {
  const { traceparent, tracestate } = ("traceparent" in headers ? undefined : runningHeaders.getStore()) ?? {}
  return {
    key: key === undefined ? null : Buffer.from(wellFormed("key", key)),
    value: bytesOf(value),
    headers: Object.entries({ traceparent, tracestate, ...headers }).flatMap(([name, text]) =>
      text === undefined || isIdHeader(name) ? [] : [headerOf(name, text)]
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
