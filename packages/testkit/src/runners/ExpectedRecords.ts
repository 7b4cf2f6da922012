/** Compares records with what a test expects of them. */
import type { DecodedData, TopicRecord } from "../index.ts"
import { classOf, type Equals, type ExpectedRecord, isMatcher, isStructural } from "./ExpectedValues.ts"

/** Where it is unclear whether a record matches, `isNot` decides so that the assertion fails. */
export interface Comparer {
  readonly equals: Equals
  readonly isNot?: boolean | undefined
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    // The text is not JSON, and the diff shows it as it is.
    return text
  }
}

/** Returns a key or value in the form in which it is expected. */
function contentLike(expected: unknown, text: string | null, bytes: Uint8Array | null, how: Comparer): unknown {
  if (text === null || bytes === null) return null
  if (ArrayBuffer.isView(expected)) {
    const wanted = new Uint8Array(expected.buffer, expected.byteOffset, expected.byteLength)
    // To a test runner, a Buffer differs from a Uint8Array with the same bytes.
    return Buffer.compare(wanted, bytes) === 0 ? expected : Buffer.from(bytes)
  }
  if (typeof expected === "string" || expected === null || expected === undefined) return text
  const json = parsed(text)
  if (!isMatcher(expected) || isStructural(expected)) return json
  const { inverse = false, matchesJsonString = false } = Object(expected)
  // The quotes of a JSON string are part of the text, and usually a mistake.
  if (typeof json === "string" && !inverse && !matchesJsonString && how.isNot !== true) return text
  // A matcher passes if either form fits. A negated one passes any value of another type, so both forms must fit.
  return how.equals(text, expected) === inverse ? json : text
}

/** Returns the values of one header in the form in which they are expected. */
function headerLike(expected: unknown, name: string, record: TopicRecord, how: Comparer): unknown {
  const texts = [record.headers[name] ?? null].flat()
  const stored = record.headerBytes.filter(({ key }) => key === name)
  const like = (one: unknown, at: number): unknown =>
    contentLike(one, texts[at] ?? null, stored[at]?.value ?? null, how)
  const each = texts.map((_, at) => like(expected, at))
  const list = Array.isArray(expected) ? texts.map((_, at) => like(expected[at], at)) : texts
  const isList = Array.isArray(expected) || (isStructural(expected) && String(expected).includes("Array"))
  // A header that occurs once may hold a JSON array.
  if (texts.length === 1) return isList && !Array.isArray(each[0]) ? list : each[0]
  const isInverse = isMatcher(expected) && Object(expected).inverse === true
  if (isList || (!isInverse && how.isNot !== true)) return list
  const deciding = each.findIndex((one) => how.equals(one, expected) !== isInverse)
  return deciding < 0 ? list : each[deciding]
}

/** Returns the expected headers in the form in which they are expected, and for a matcher also the others. */
function headersLike(expected: ExpectedRecord["headers"] = {}, record: TopicRecord, how: Comparer): object {
  const wanted = isStructural(expected) ? Object(expected.sample) : isMatcher(expected) ? {} : expected
  const names = Object.keys(record.headers).filter((name) => Object.hasOwn(wanted, name))
  return {
    ...(isMatcher(expected) && record.headers),
    ...Object.fromEntries(names.map((name) => [name, headerLike(wanted[name], name, record, how)]))
  }
}

const schemaLike = (expected: unknown, decoded: DecodedData | undefined): unknown =>
  decoded === undefined ? null : (decoded.error ?? (typeof expected === "number" ? decoded.schemaId : decoded.type))

/** Returns the fields of a record that `expected` has, so that the two can be compared and shown in a diff. */
export function recordLike(expected: ExpectedRecord, record: TopicRecord, how: Comparer): ExpectedRecord {
  const all = {
    ...record,
    key: contentLike(expected.key, record.key, record.keyBytes, how),
    value: contentLike(expected.value, record.value, record.valueBytes, how),
    headers: headersLike(expected.headers, record, how),
    keySchema: schemaLike(expected.keySchema, record.decodedKey),
    valueSchema: schemaLike(expected.valueSchema, record.decodedValue)
  }
  return Object.fromEntries(Object.entries(all).filter(([name]) => Object.hasOwn(expected, name)))
}

/**
 * Returns a function that finds the records that may match an expectation, by the text of their key or value or by one
 * of its JSON fields. Comparing every record with every expectation would take seconds for 1,000 records.
 */
export function candidatesAmong(records: ReadonlyArray<TopicRecord>) {
  const indexes = new Map<string, Map<unknown, ReadonlyArray<TopicRecord>>>()
  const having = (path: string, read: (record: TopicRecord) => unknown, wanted: unknown) => {
    const index = indexes.getOrInsertComputed(path, () => Map.groupBy(records, read))
    return index.get(wanted) ?? []
  }
  const choices = (part: "key" | "value", wanted: unknown): ReadonlyArray<ReadonlyArray<TopicRecord>> => {
    if (typeof wanted === "string") return [having(part, (record) => record[part], wanted)]
    if (isMatcher(wanted) || classOf(wanted) !== "Object") return []
    return Object.entries(Object(wanted))
      .filter(([, field]) => typeof field === "string" || typeof field === "number")
      .map(([name, field]) => having(`${part}.${name}`, (record) => Object(parsed(record[part] ?? ""))[name], field))
  }
  return ({ key, value }: ExpectedRecord): ReadonlyArray<TopicRecord> =>
    [...choices("key", key), ...choices("value", value)].reduce((a, b) => (b.length < a.length ? b : a), records)
}

/**
 * Reorders records so that as many as possible stand at the index of an expectation that they match. Taking the first
 * match would not do: a loose expectation could take the only record of a strict one.
 */
export function alignRecords<A, B>(
  records: ReadonlyArray<A>,
  expected: ReadonlyArray<B>,
  matches: (record: A, expected: B) => boolean,
  candidatesOf: (expected: B) => ReadonlyArray<A> = () => records
): ReadonlyArray<A> {
  const owners = new Map<A, number>()
  const place = (index: number, tried: Set<A>): boolean => {
    const fits = (record: A): boolean => !tried.has(record) && matches(record, expected[index]!)
    const candidates = candidatesOf(expected[index]!)
    const found =
      candidates.find((record) => !owners.has(record) && fits(record)) ??
      candidates.find((record) => owners.has(record) && fits(record) && place(owners.get(record)!, tried.add(record)))
    if (found !== undefined) owners.set(found, index)
    return found !== undefined
  }
  for (const index of expected.keys()) place(index, new Set())
  const placed = new Map([...owners].map(([record, index]) => [index, record]))
  const rest = records.filter((record) => !owners.has(record))
  return [...expected.flatMap((_, index) => placed.get(index) ?? rest.splice(0, 1)), ...rest]
}
