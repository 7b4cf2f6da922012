/** The broker configs whose loss deletes or exposes data. A node does not start if it would ignore one of them. */

import { nearMiss } from "@chronik-effect/core/base/Suggest.ts"
import { KEEPING_CONFIGS } from "@chronik-effect/core/config/KeepingConfigs.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import type { Resolution } from "./Resolution.ts"

/** Each entry has the names of one config. */
const PROTECTING: ReadonlyArray<ReadonlyArray<string>> = [
  ...KEEPING_CONFIGS.map(({ names }) => names),
  ["authorizer.class.name"],
  ["ssl.client.auth"],
  ["sasl.enabled.mechanisms"],
  ["archive.read.only"]
]
const NAMES = PROTECTING.flat()

/** Returns the protecting config that an unknown name misspells. */
export const misspelledProtection = (name: string): string | undefined => nearMiss(name, NAMES)

/** Returns the protecting broker config that is the default of a topic config. */
export const protectionOfTopicConfig = (name: string): string | undefined =>
  TOPIC_CONFIGS.get(name)?.synonyms.find((one) => NAMES.includes(one.name))?.name

/** Returns whether ignoring the config loses a protection or the data directory, because no other source gives it. */
export function losesProtection(name: string, value: string, { draft, origins }: Resolution): boolean {
  // A variable that ends in LOG_DIR is often a directory for log files, so `log.dir` does not count.
  if (name === "log.dirs") return !origins.has("data-dir") && draft.durability !== "ephemeral"
  if (name === "listeners" || name === "listener.security.protocol.map")
    return /SASL|SSL/i.test(value) && !origins.has("listener") && !origins.has("listeners")
  return PROTECTING.some((names) => names.includes(name) && !names.some((one) => origins.has(one)))
}
