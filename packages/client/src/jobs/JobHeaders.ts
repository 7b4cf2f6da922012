/** The headers that the queue appends to a job. Only the last header of a name counts, so the job's own ones survive. */
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"

type Headers = ReadRecord["headers"]

/** What every copy of a job keeps. */
export type Content = Pick<ReadRecord, "key" | "value" | "headers">

const ORIGIN = "__queue.origin"
const ERROR = "__queue.error"
export const STACK = "__queue.stack"
const WAIT = "__queue.wait"
const WAIT_TEXT = /^(\d{1,15}) (\d{1,15})(?: (\S+))?/
const REPEATS = "__queue.repeats"
const SKIP = "__queue.skip"
export const ERROR_LENGTH_MAX = 4_000
const decoder = new TextDecoder("utf-8", { ignoreBOM: true })

export const header = (key: string, text: string | number): Headers[number] => ({ key, value: utf8Bytes(`${text}`) })

export function headerText(headers: Headers, name: string): string | undefined {
  const found = headers.findLast(({ key }) => key === name)
  return found && decoder.decode(found.value ?? undefined)
}

function without(headers: Headers, name: string): Headers {
  const index = headers.findLastIndex(({ key }) => key === name)
  return index < 0 ? headers : headers.toSpliced(index, 1)
}

const suffixOf = (word: string | undefined): string => (word === undefined ? "" : ` ${word}`)

/** Where a retried or dead job was first stored, and how it has fared. */
export interface History {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly attempts: number
  readonly error: string
  /** The same as in `Wait`. */
  readonly owner?: string | undefined
}

export const withHistory = ({ key, value, headers }: Content, of: History): Content => ({
  key,
  value,
  headers: [
    ...headers,
    header(ORIGIN, [of.topic, of.partition, of.offset, of.timestamp, of.attempts].join(" ") + suffixOf(of.owner)),
    header(ERROR, of.error.slice(0, ERROR_LENGTH_MAX))
  ]
})

/** Reverses `withHistory`. */
export function splitHistory({ key, value, headers }: Content): { content: Content; history: History } | undefined {
  const match = /^(\S+) (\d+) (\d+) (-?\d+) (\d+)(?: (\S+))?/.exec(headerText(headers, ORIGIN) ?? "")
  if (match === null) return undefined
  const [partition, offset, timestamp, attempts] = match.slice(2, 6).map(Number) as [number, number, number, number]
  return {
    content: { key, value, headers: without(without(headers, ORIGIN), ERROR) },
    history: {
      topic: match[1]!,
      partition,
      offset,
      timestamp,
      attempts,
      error: headerText(headers, ERROR) ?? "",
      owner: match[6]
    }
  }
}

/** Replaces the stack trace of a dead letter. An empty one removes it. */
export const withStack = ({ key, value, headers }: Content, stack: string): Content => ({
  key,
  value,
  headers: [...without(headers, STACK), ...(stack === "" ? [] : [header(STACK, stack.slice(0, ERROR_LENGTH_MAX))])]
})

/** Says how many copies of a due job earlier movers may have made. Each counts as an attempt. */
export const withRepeats = (content: Content, repeats: number): Content =>
  repeats === 0 ? content : { ...content, headers: [...content.headers, header(REPEATS, repeats)] }

/** Reverses `withRepeats`. */
export function splitRepeats(content: Content): { content: Content; repeats: number } {
  const text = headerText(content.headers, REPEATS)
  if (text === undefined || !/^\d{1,9}$/.test(text)) return { content, repeats: 0 }
  const { key, value, headers } = content
  return { content: { key, value, headers: without(headers, REPEATS) }, repeats: Number(text) }
}

export interface Wait {
  readonly delayMs: number
  /** When the broker appended the job's first copy to the wait topic. That copy itself has 0. */
  readonly sinceMs: number
  /** Tells the job's topic from a later one with the same name. */
  readonly owner?: string | undefined
}

/** The header has a fixed width, so a job that fitted into the wait topic once fits again. */
export const withWait = ({ key, value, headers }: Content, { delayMs, sinceMs, owner }: Wait): Content => ({
  key,
  value,
  headers: [
    ...headers,
    header(WAIT, [delayMs, sinceMs].map((ms) => `${Math.ceil(ms)}`.padStart(13, "0")).join(" ") + suffixOf(owner))
  ]
})

/** Reverses `withWait`. A record without the header has no delay. */
export function splitWait({ key, value, headers, timestamp }: ReadRecord): { content: Content; wait: Wait } {
  const match = WAIT_TEXT.exec(headerText(headers, WAIT) ?? "")
  return {
    content: { key, value, headers: without(headers, WAIT) },
    wait: { delayMs: Number(match?.[1] ?? 0), sinceMs: Number(match?.[2]) || timestamp, owner: match?.[3] }
  }
}

/** Removes the header of `withWait` from a due job. A mover leaves it there only if the job has ended with its topic. */
export function splitOwner(content: Content): { content: Content; owner: string | undefined } {
  const owner = WAIT_TEXT.exec(headerText(content.headers, WAIT) ?? "")?.[3]
  if (owner === undefined) return { content, owner }
  const { key, value, headers } = content
  return { content: { key, value, headers: without(headers, WAIT) }, owner }
}

/** A record for the clock partition. It shortens the waits that began up to the millisecond of its append. */
export const skipRecord = (ms: number): Content => ({ key: null, value: null, headers: [header(SKIP, ms)] })

export const skippedBy = ({ headers }: Content): number => Number(headerText(headers, SKIP)) || 0

/** An empty record in a retry topic is no job. It only makes the group store its start offset. */
export const isProbe = ({ value, headers }: Content): boolean => value === null && headers.length === 0
