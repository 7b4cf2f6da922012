/** The forms that the kit's options may have in an Effect program. This module runs on the caller's `effect`. */
import {
  type Configs,
  type EffectOptions,
  plainOption,
  withFields
} from "@chronik-effect/embedded/broker/EffectOptions.ts"
import { millisOf } from "@chronik-effect/platform/input/EffectOptions.ts"
import type * as Duration from "effect/Duration"
import * as Predicate from "effect/Predicate"
import type { Duration as KitDuration } from "../api/Duration.ts"
import type { TopicOptions } from "../api/Options.ts"

/** The kit reads a bigint as milliseconds, whereas Effect reads it as nanoseconds. */
export type Time = KitDuration | Exclude<Duration.Input, bigint>

export interface KitConfig extends EffectOptions {
  /**
   * Topics that are ready for clients when the layer is built. A `Topic` of `chronik-effect/topics` stands for its name.
   * A topic that already exists must match.
   */
  readonly topics?: ReadonlyArray<string | (Omit<TopicOptions, "config"> & { readonly config?: Configs })>
  /** The default timeout of every wait. Keep it below the test runner's timeout. Default: 4 seconds. */
  readonly waitTimeout?: Time
  /**
   * The longest time for which the broker holds a Fetch that finds no records. `"client"` waits as long as the client
   * asks, as Kafka does. Default: 100 ms.
   */
  readonly fetchWait?: Time | "client"
}

const plainTime = (value: unknown): unknown => (typeof value === "bigint" ? value : millisOf(value))

/** The kit's timeouts are finite, but the longest one never ends either. */
function plainTimeout(value: unknown): unknown {
  const plain = plainTime(value)
  return plain === Number.POSITIVE_INFINITY ? Number.MAX_SAFE_INTEGER : plain
}

/** The methods whose first argument is a time. The others have a time only as the option `timeout`. */
const TIMED_METHODS: ReadonlyArray<string> = ["advance", "delay"]

/** Returns the arguments of a method of the promise API, which checks them. */
export const plainArguments = (method: string, args: ReadonlyArray<unknown>): ReadonlyArray<unknown> =>
  args.map((arg, index) => {
    if (index === 0 && TIMED_METHODS.includes(method)) return plainTime(arg)
    if (!Predicate.hasProperty(arg, "timeout")) return arg
    return withFields(arg, (value, name) => (name === "timeout" ? plainTimeout(value) : value))
  })

/** Whether this is a `Topic` of `chronik-effect/topics`. */
export const isDefinition = (topic: unknown): topic is { readonly name: string } =>
  Predicate.hasProperty(topic, "encode") && Predicate.hasProperty(topic, "decode")

const plainTopic = (topic: unknown): unknown => (isDefinition(topic) ? topic.name : withFields(topic, plainOption))

function plainKitOption(value: unknown, name: string): unknown {
  if (name === "waitTimeout") return plainTimeout(value)
  if (name === "fetchWait") return plainTime(value) === Number.POSITIVE_INFINITY ? "client" : plainTime(value)
  if (name === "topics" && Array.isArray(value)) return value.map(plainTopic)
  return plainOption(value, name)
}

/** Returns the options of the promise API, which checks them. */
export const plainKitOptions = (options: object): unknown => withFields(options, plainKitOption)
