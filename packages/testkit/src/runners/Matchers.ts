/** The matchers for Vitest and Jest. They use only the kit's public API, and the part of `expect` that both share. */
import {
  boolean,
  type Check,
  type Checks,
  checkArgument,
  fields,
  integer,
  listOf,
  satisfying,
  text
} from "@chronik-effect/core/base/Arguments.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import type {
  CaughtUpOptions,
  Fault,
  Group,
  RecordsOptions,
  Topic,
  TopicRecord,
  WaitForRecordsOptions
} from "../index.ts"
import { duration } from "../rules/Duration.ts"
import { fitsWhere, predicate } from "../rules/Where.ts"
import { alignRecords, type Comparer, candidatesAmong, recordLike } from "./ExpectedRecords.ts"
import { classOf, comparable, type ExpectedRecord, isMatcher } from "./ExpectedValues.ts"
import { originalOf } from "./Original.ts"

export interface HaveRecordsOptions extends WaitForRecordsOptions {
  /** Accept the records in any order. Default: by partition, and then by offset. */
  readonly anyOrder?: boolean
}

/** With `.not`, a matcher does not wait: it checks the current state. */
export interface KitMatchers {
  /** Waits until a topic has this many records, and checks that it has exactly these. */
  toHaveRecords(expected: ReadonlyArray<ExpectedRecord>, options?: HaveRecordsOptions): Promise<void>
  /** Waits until a topic has a matching record. */
  toContainRecord(expected: ExpectedRecord, options?: WaitForRecordsOptions): Promise<void>
  /** Waits until a topic has this many records, and checks that it has no more. */
  toHaveRecordCount(count: number, options?: WaitForRecordsOptions): Promise<void>
  /** Waits until a group has read and committed all records. */
  toBeCaughtUp(options?: CaughtUpOptions): Promise<void>
  /** Checks that a fault has struck exactly this often, or at least once. It does not wait. */
  toHaveStruck(times?: number): void
}

interface MatcherContext extends Comparer {
  readonly utils: { readonly diff: (expected: unknown, actual: unknown) => string | null | undefined }
}

interface Verdict {
  readonly pass: boolean
  readonly message: () => string
}

const SHOWN_RECORDS_MAX = 10

const anything: Check = () => undefined
const WAIT: Checks<WaitForRecordsOptions> = {
  partition: anything,
  isolation: anything,
  where: predicate,
  timeout: duration,
  signal: anything
}

const having = (member: string, type: string, expected: string): Check =>
  satisfying(expected, (value) => typeof Object(value)[member] === type)
const aTopic = having("waitForRecords", "function", 'a topic, such as broker.topic("orders")')
const aGroup = having("waitUntilCaughtUp", "function", 'a group, such as broker.group("billing")')
const aFault = having("hits", "number", "a fault of a broker in this process")

function checkedTopic(caller: string, topic: Topic, options: unknown, more: Record<string, Check> = {}): Topic {
  checkArgument(caller, "the value in expect()", topic, aTopic)
  checkArgument(caller, "options", options, fields({ ...WAIT, ...more }))
  return originalOf(topic)
}

const isTimeout = (error: unknown): error is Error => Object(error).name === "WaitTimeoutError"

const lineOf = ({ partition, offset, key, value }: TopicRecord): string =>
  `\n  partition ${partition}, offset ${offset}: ${JSON.stringify({ key, value }).slice(0, 200)}`

const listed = (records: ReadonlyArray<TopicRecord>): string =>
  (records.length > SHOWN_RECORDS_MAX ? `\n  (${records.length - SHOWN_RECORDS_MAX} more)` : "") +
  records.slice(-SHOWN_RECORDS_MAX).map(lineOf).join("")

const selectionOf = ({ timeout: _, ...selection }: WaitForRecordsOptions): RecordsOptions => selection

/** Returns the records once there are `count`, or those that there are at the timeout, with the wait's report. */
async function awaitRecords(context: MatcherContext, topic: Topic, count: number, options: WaitForRecordsOptions) {
  if ((context.isNot === true || count === 0) && options.timeout !== undefined && options.timeout !== 0) {
    throw new TypeError(
      `expect(topic("${topic.name}")): A matcher does not wait for records to stay away. Remove the timeout, and first ` +
        "wait until the service's group is caught up."
    )
  }
  if (context.isNot === true) return { records: await topic.records(selectionOf(options)), report: "" }
  try {
    return { records: await topic.waitForRecords(count, options), report: "" }
  } catch (error) {
    if (!isTimeout(error)) throw error
    // If the topic does not exist, the wait's own error says so.
    const records = await topic.records(selectionOf(options)).catch(() => Promise.reject(error))
    return { records, report: `\n\n${error.message}` }
  }
}

async function toHaveRecords(
  this: MatcherContext,
  received: Topic,
  given: ReadonlyArray<ExpectedRecord>,
  options: HaveRecordsOptions = {}
): Promise<Verdict> {
  const topic = checkedTopic("toHaveRecords()", received, options, { anyOrder: boolean })
  checkArgument("toHaveRecords()", "expected", given, listOf(anything))
  const comparison = { caller: "toHaveRecords()", topic: topic.name, equals: this.equals }
  const expected = Array.from(given, (one, index) => comparable(comparison, `expected[${index}]`, one))
  const { anyOrder = false, ...wait } = options
  const { records, report } = await awaitRecords(this, topic, expected.length, wait)
  const matches = (record: TopicRecord, one: ExpectedRecord) => this.equals(recordLike(one, record, this), one)
  const aligned = () => alignRecords(records, expected, matches, candidatesAmong(records))
  const actual = (anyOrder ? aligned() : records).map((record, index) =>
    recordLike(expected[index] ?? expected.at(-1) ?? { key: "", value: "" }, record, this)
  )
  const message = (): string => {
    if (this.isNot === true)
      return `Expected topic "${topic.name}" not to have exactly these records:${listed(records)}`
    const isReordered =
      records.length === expected.length && aligned().every((record, index) => matches(record, expected[index]!))
    const hint = isReordered && report === "" ? " Only the order differs. To accept that, pass { anyOrder: true }." : ""
    return `Topic "${topic.name}" does not have the expected records.${hint}\n\n${this.utils.diff(expected, actual)}${report}`
  }
  return { pass: report === "" && this.equals(actual, expected), message }
}

/** Throws if `.not` would pass only because a record's JSON has more fields than the test lists. */
function rejectPartialMatch(how: Comparer, expected: ExpectedRecord, records: ReadonlyArray<TopicRecord>): void {
  const names = Object.keys(Object(expected.value))
  const found = records.find((record) => {
    const like = recordLike(expected, record, how)
    const value = Object.fromEntries(names.map((name) => [name, Object(like.value)[name]]))
    return names.length > 0 && how.equals({ ...like, value }, expected) && !how.equals(like, expected)
  })
  if (found === undefined) return
  throw new Error(
    `.not.toContainRecord(): The value at ${found.topic}-${found.partition}@${found.offset} has the listed fields, and ` +
      "differs only because it also has others. To compare only those fields, use expect.objectContaining(). To rule " +
      "out only this exact value, pass it as JSON text."
  )
}

async function toContainRecord(
  this: MatcherContext,
  received: Topic,
  given: ExpectedRecord,
  options: WaitForRecordsOptions = {}
): Promise<Verdict> {
  const topic = checkedTopic("toContainRecord()", received, options)
  const expected = comparable(
    { caller: "toContainRecord()", topic: topic.name, equals: this.equals },
    "expected",
    given
  )
  const like = (record: TopicRecord) => recordLike(expected, record, this)
  const where = (record: TopicRecord) => this.equals(like(record), expected) && fitsWhere(options.where, record)
  const { records, report } = await awaitRecords(this, topic, 1, { ...options, where })
  if (
    this.isNot === true &&
    records.length === 0 &&
    classOf(expected.value) === "Object" &&
    !isMatcher(expected.value)
  ) {
    rejectPartialMatch(this, expected, await topic.records(selectionOf(options)))
  }
  if (report === "") {
    const message = () => `Expected topic "${topic.name}" to have no such record, but it has:${listed(records)}`
    return { pass: records.length > 0, message }
  }
  const others = (await topic.records(selectionOf(options))).slice(-SHOWN_RECORDS_MAX).map(like)
  const message = () => `Topic "${topic.name}" has no such record.\n\n${this.utils.diff([expected], others)}${report}`
  return { pass: false, message }
}

async function toHaveRecordCount(
  this: MatcherContext,
  received: Topic,
  count: number,
  options: WaitForRecordsOptions = {}
): Promise<Verdict> {
  const topic = checkedTopic("toHaveRecordCount()", received, options)
  checkArgument("toHaveRecordCount()", "count", count, integer(0))
  const { records, report } = await awaitRecords(this, topic, count, options)
  const wanted = `Expected topic "${topic.name}" ${this.isNot === true ? "not " : ""}to have ${plural(count, "record")}`
  return {
    pass: report === "" && records.length === count,
    message: () => `${wanted}, but it has ${records.length}.${listed(records)}${report}`
  }
}

async function toBeCaughtUp(this: MatcherContext, received: Group, options: CaughtUpOptions = {}): Promise<Verdict> {
  checkArgument("toBeCaughtUp()", "the value in expect()", received, aGroup)
  const group = originalOf(received)
  const topic: Check = this.isNot === true ? () => "topic does not work with .not. Use describe()." : text
  checkArgument("toBeCaughtUp()", "options", options, fields({ topic, timeout: duration, signal: anything }))
  const behind = () => `Expected group "${group.id}" to be behind, but its lag is 0.`
  if (this.isNot === true) return { pass: (await group.lag()) === 0, message: behind }
  try {
    await group.waitUntilCaughtUp(options)
    return { pass: true, message: behind }
  } catch (error) {
    if (!isTimeout(error)) throw error
    return { pass: false, message: () => error.message }
  }
}

function toHaveStruck(this: MatcherContext, fault: Fault, times?: number): Verdict {
  checkArgument("toHaveStruck()", "the value in expect()", fault, aFault)
  if (times !== undefined) checkArgument("toHaveStruck()", "times", times, integer(0))
  const { hits, description } = fault
  const wanted = `${this.isNot === true ? "not " : ""}to have struck${times === undefined ? "" : ` ${plural(times, "time")}`}`
  return {
    pass: times === undefined ? hits > 0 : hits === times,
    message: () => `Expected the fault "${description}" ${wanted}, but it struck ${plural(hits, "time")}.`
  }
}

export const matchers = { toHaveRecords, toContainRecord, toHaveRecordCount, toBeCaughtUp, toHaveStruck }
