/** Compares records with what a test expects of them. */
import type { TopicRecord } from "../../testing.ts"

/** The fields that a record must have. Other fields are ignored. Each may be an asymmetric matcher. */
export interface ExpectedRecord {
  /** Text, bytes, null, or any other value, which is compared with the parsed JSON. */
  readonly key?: unknown
  /** Text, bytes, null, or any other value, which is compared with the parsed JSON. */
  readonly value?: unknown
  /** Each header is compared like a value. The record may have other headers too. */
  readonly headers?: Readonly<Record<string, unknown>>
  readonly topic?: string
  readonly partition?: number
  readonly offset?: number
  readonly timestamp?: number
}

export type Equals = (actual: unknown, expected: unknown) => boolean

const isMatcher = (value: unknown): boolean => typeof Object(value).asymmetricMatch === "function"

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    // The text is not JSON, and the diff shows it as it is.
    return text
  }
}

/** Returns a key or value in the form in which it is expected. */
function contentLike(expected: unknown, text: string | null, bytes: Uint8Array | null, equals: Equals): unknown {
  if (text === null || bytes === null) return null
  if (ArrayBuffer.isView(expected)) {
    const wanted = new Uint8Array(expected.buffer, expected.byteOffset, expected.byteLength)
    // To a test runner, a Buffer differs from a Uint8Array with the same bytes.
    return Buffer.compare(wanted, bytes) === 0 ? expected : Buffer.from(bytes)
  }
  if (typeof expected === "string" || expected === null || expected === undefined) return text
  // A matcher passes if either form fits. A negated one passes any value of another type, so both forms must fit.
  const isNegated = isMatcher(expected) && Object(expected).inverse === true
  return equals(text, expected) === isNegated ? parsed(text) : text
}

/** Returns the expected headers in the form in which they are expected, or all headers for a matcher. */
function headersLike(expected: ExpectedRecord["headers"] = {}, record: TopicRecord, equals: Equals) {
  if (isMatcher(expected)) return record.headers
  const named = Object.entries(record.headers).filter(([name]) => Object.hasOwn(expected, name))
  return Object.fromEntries(
    named.map(([name, text]) => {
      const bytes = record.headerBytes.find(({ key }) => key === name)?.value ?? null
      return [name, typeof text === "string" ? contentLike(expected[name], text, bytes, equals) : text]
    })
  )
}

/** Returns the fields of a record that `expected` has, so that the two can be compared and shown in a diff. */
export function recordLike(expected: ExpectedRecord, record: TopicRecord, equals: Equals): ExpectedRecord {
  const all = {
    ...record,
    key: contentLike(expected.key, record.key, record.keyBytes, equals),
    value: contentLike(expected.value, record.value, record.valueBytes, equals),
    headers: headersLike(expected.headers, record, equals)
  }
  return Object.fromEntries(Object.entries(all).filter(([name]) => Object.hasOwn(expected, name)))
}

/**
 * Reorders records so that as many as possible stand at the index of an expectation that they match. Taking the first
 * match would not do: a loose expectation could take the only record of a strict one.
 */
export function alignRecords<A, B>(
  records: ReadonlyArray<A>,
  expected: ReadonlyArray<B>,
  matches: (record: A, expected: B) => boolean
): ReadonlyArray<A> {
  const owners = new Map<A, number>()
  const place = (index: number, tried: Set<A>): boolean => {
    const fits = (record: A): boolean => !tried.has(record) && matches(record, expected[index]!)
    const found =
      records.find((record) => !owners.has(record) && fits(record)) ??
      records.find((record) => owners.has(record) && fits(record) && place(owners.get(record)!, tried.add(record)))
    if (found !== undefined) owners.set(found, index)
    return found !== undefined
  }
  for (const index of expected.keys()) place(index, new Set())
  const placed = new Map([...owners].map(([record, index]) => [index, record]))
  const rest = records.filter((record) => !owners.has(record))
  return [...expected.flatMap((_, index) => placed.get(index) ?? rest.splice(0, 1)), ...rest]
}
