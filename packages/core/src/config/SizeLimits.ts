/**
 * The size configs for which Kafka allows more than this broker does. A higher value is lowered before it is stored, so
 * that a configuration for Kafka works, and DescribeConfigs reports the limit that applies.
 */
import { type Finding, findingOf, messagesOf, type Sentences } from "../model/Reason.ts"
import { BROKER_CONFIGS } from "./BrokerConfigDefinitions.ts"
import { MAX_MESSAGE_BYTES_LIMIT } from "./TopicConfig.ts"

const MIB = 1024 * 1024
const BATCH = [MAX_MESSAGE_BYTES_LIMIT, "A larger batch is rejected with MESSAGE_TOO_LARGE"] as const

const LIMITS: ReadonlyMap<string, readonly [bytes: number, effect: string]> = new Map<
  string,
  readonly [number, string]
>([
  ["message.max.bytes", BATCH],
  ["max.message.bytes", BATCH],
  ["fetch.max.bytes", [16 * MIB, "A consumer gets the remaining records with its next fetch"]],
  ["queued.max.request.bytes", [256 * MIB, "Further requests wait"]]
])

/** Returns the value that applies. A value that Kafka rejects too is left for validation. */
export function withinSizeLimit(name: string, text: string): string {
  const limit = LIMITS.get(name)?.[0]
  if (limit === undefined || !/^\+?\d{1,19}$/.test(text.trim())) return text
  const value = BigInt(text)
  return value > limit && value < 2 ** (BROKER_CONFIGS.get(name)?.type === "long" ? 63 : 31) ? `${limit}` : text
}

export type SizeReason = {
  readonly _tag: "size-lowered"
  readonly config: string
  readonly value: string
  readonly limit: number
}

const SENTENCES: Sentences<SizeReason> = {
  "size-lowered": ({ config, value, limit }) =>
    `${config}=${value} is lowered to ${limit}, the most that chronik-effect supports. ${LIMITS.get(config)![1]}.`
}

type Configs = ReadonlyArray<{ readonly name: string; readonly value?: string | null }>

/** Returns a notice for each config that `withinSizeLimit` lowers. */
export const sizeFindings = (configs: Configs): ReadonlyArray<Finding<SizeReason>> =>
  configs.flatMap(({ name, value }) => {
    if (!value || withinSizeLimit(name, value) === value) return []
    const [limit] = LIMITS.get(name)!
    return findingOf("notice", SENTENCES, { _tag: "size-lowered", config: name, value: value.trim(), limit })
  })

export const sizeWarnings = (configs: Configs): ReadonlyArray<string> => messagesOf(sizeFindings(configs), "notice")
