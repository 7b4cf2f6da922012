/** The forms that the kit's options may have in an Effect program. This module runs on the caller's `effect`. */
import {
  type Configs,
  type EffectOptions,
  plainOption,
  withFields
} from "@chronik-effect/embedded/broker/EffectOptions.ts"
import { millisOf } from "@chronik-effect/platform/input/EffectOptions.ts"
import type * as Duration from "effect/Duration"
import type { Duration as KitDuration } from "../api/Duration.ts"
import type { TopicOptions } from "../api/Options.ts"

/** The kit reads a bigint as milliseconds, whereas Effect reads it as nanoseconds. */
type Time = KitDuration | Exclude<Duration.Input, bigint>

export interface KitConfig extends EffectOptions {
  /** Topics that are ready for clients when the layer is built. A topic that already exists must match. */
  readonly topics?: ReadonlyArray<string | (Omit<TopicOptions, "config"> & { readonly config?: Configs })>
  /** The default timeout of every wait. Keep it below the test runner's timeout. Default: 4 seconds. */
  readonly waitTimeout?: Time
  /**
   * The longest time for which the broker holds a Fetch that finds no records. `"client"` waits as long as the client
   * asks, as Kafka does. Default: 100 ms.
   */
  readonly fetchWait?: Time | "client"
}

function plainKitOption(value: unknown, name: string): unknown {
  if (name === "waitTimeout" || name === "fetchWait") return typeof value === "bigint" ? value : millisOf(value)
  if (name === "topics" && Array.isArray(value)) return value.map((topic) => withFields(topic, plainOption))
  return plainOption(value, name)
}

/** Returns the options of the promise API, which checks them. */
export const plainKitOptions = (options: object): unknown => withFields(options, plainKitOption)
