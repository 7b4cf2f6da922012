/** Checks the options of a topic's calls, and converts them for the engine. Throws a `TypeError`. */
import { deadLetterTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import {
  type Check,
  type Checks,
  checkArgument,
  fields,
  integer,
  listOf,
  recordOf,
  required,
  satisfying,
  text
} from "@chronik-effect/core/base/Arguments.ts"
import { millisOf } from "@chronik-effect/platform/input/EffectOptions.ts"
import { booleanOr, callback, string } from "@chronik-effect/queue/api/OptionChecks.ts"
import { stopTimeout } from "@chronik-effect/queue/scoped/Options.ts"
import * as DateTime from "effect/DateTime"
import * as Predicate from "effect/Predicate"
import * as Schedule from "effect/Schedule"
import type { Bound, JoinOptions, ScanOptions } from "../api/Engine.ts"
import type { SendOptions, TopicOptions } from "../api/Types.ts"
import type { ConsumeOptions, Position, StreamOptions } from "./Types.ts"

const STOP_TIMEOUT_MS = 300_000

export const KEY: Check = (value, name) =>
  typeof value === "string" || value instanceof Uint8Array ? undefined : `${name} must be a string or a Uint8Array.`

export const TOPIC: Check = fields({ key: callback } satisfies Checks<TopicOptions<never>>)
export const SEND: Check = fields({ key: KEY, headers: recordOf(string) } satisfies Checks<SendOptions>)

const CONSUME_CHECKS: Checks<ConsumeOptions> = {
  group: required(text),
  retry: satisfying("a Schedule, such as Schedule.recurs(3)", Schedule.isSchedule),
  deadLetter: booleanOr(text),
  stopTimeout
}

export const CONSUME: Check = fields(CONSUME_CHECKS)
export const CONSUME_BATCHES: Check = fields({ ...CONSUME_CHECKS, size: integer(1) })

export function joinOptionsOf(
  caller: string,
  topic: string,
  { group, deadLetter = false, stopTimeout }: Omit<ConsumeOptions, "retry">
): Omit<JoinOptions, "onClaim" | "onWarning"> {
  const name = deadLetter === true ? deadLetterTopicOf(group) : deadLetter
  if (name === topic) throw new TypeError(`${caller}: ${topic} cannot be its own dead-letter topic. Name another one.`)
  return {
    topic,
    group,
    deadLetter: name === false ? undefined : { topic: name, isChosen: deadLetter !== true },
    stopTimeoutMs: millisOf(stopTimeout) ?? STOP_TIMEOUT_MS
  }
}

const timeOf = (value: unknown): number | undefined =>
  value instanceof Date ? value.getTime() : DateTime.isDateTime(value) ? DateTime.toEpochMillis(value) : undefined

const isOffsets = (value: unknown): boolean =>
  Predicate.isObject(value) &&
  [Object.prototype, null].includes(Object.getPrototypeOf(value)) &&
  Object.entries(value).every(([key, offset]) => /^\d+$/.test(key) && integer(0)(offset, "") === undefined)

const position = (...words: ReadonlyArray<string>): Check =>
  satisfying(
    `${words.map((word) => `"${word}"`).join(", ")}, a Date or a DateTime since 1970, or offsets by partition, such as { 0: 42 }`,
    (value) => words.includes(value as string) || (timeOf(value) ?? -1) >= 0 || isOffsets(value)
  )

const STREAM: Check = fields({
  from: position("earliest", "latest"),
  to: position("earliest", "latest", "never"),
  partitions: listOf(integer(0))
} satisfies Checks<StreamOptions>)

const boundOf = (given: Position): Bound =>
  typeof given === "string"
    ? given
    : (timeOf(given) ?? new Map(Object.entries(given).map(([partition, offset]) => [Number(partition), offset])))

export function scanOptionsOf(topic: string, options: StreamOptions): Omit<ScanOptions, "onWarning"> {
  checkArgument("stream()", "options", options, STREAM)
  const { from = "earliest", to = "latest", partitions } = options
  if (from === "latest" && to === "latest")
    throw new TypeError(
      'stream(): from "latest" to "latest" is always empty. To wait for new records, add to: "never".'
    )
  return { topic, partitions, from: boundOf(from), to: to === "never" ? undefined : boundOf(to) }
}
