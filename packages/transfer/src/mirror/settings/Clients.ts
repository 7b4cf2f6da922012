/** Tells what the source's clients will notice when they connect to the target. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { MAX_MESSAGE_BYTES_LIMIT } from "@chronik-effect/core/config/TopicConfig.ts"
import { apiName, apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import * as Effect from "effect/Effect"
import type { Configs } from "../../import/TopicRequests.ts"
import { naming } from "../state/Entries.ts"
import type { Mirror } from "../state/Mirror.ts"
import { brokerConfigs } from "../topics/TopicTarget.ts"

export interface Side {
  readonly clusterId: string | null
  readonly offered: ReadonlyMap<number, { readonly minVersion: number }>
  readonly configs: Configs
}

const EXAMPLES_MAX = 3
/** The keys of the APIs that only Kafka's brokers and controllers call. */
const INTERNAL: ReadonlySet<number> = new Set([
  4, 5, 6, 7, 52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 73, 82, 83, 84, 85, 86, 87
])
const TELEMETRY = "client telemetry"
const STREAMS = "streams groups (run Kafka Streams with group.protocol=classic)"
const FEATURES: Readonly<Record<number, string>> = { 71: TELEMETRY, 72: TELEMETRY, 88: STREAMS, 89: STREAMS }

const listOf = (text: string = ""): ReadonlyArray<string> => text.toUpperCase().match(/[^,\s]+/g) ?? []

/** Returns the security protocols and login methods of a broker's listeners, or nothing if it does not report them. */
function loginsOf(configs: Configs): ReadonlyArray<string> {
  const protocols = listOf(configs["listener.security.protocol.map"]).map((pair) => pair.split(":"))
  return listOf(configs.listeners).flatMap((listener) => {
    const name = listener.split(":")[0]!
    if (listOf(configs["controller.listener.names"]).includes(name)) return []
    const protocol = protocols.find(([key]) => key === name)?.[1] ?? name
    const setting = (key: string): string | undefined =>
      configs[`listener.name.${name.toLowerCase()}.${key}`] ?? configs[key]
    // Only chronik-effect has the first config, and it accepts tokens only with the second.
    const lacksKeys = "schema.registry.enable" in configs && !setting("sasl.oauthbearer.jwks.endpoint.url")
    if (protocol.startsWith("SASL"))
      return listOf(setting("sasl.enabled.mechanisms"))
        .filter((one) => one !== "OAUTHBEARER" || !lacksKeys)
        .map((one) => `${protocol} with ${one}`)
    return protocol === "SSL" && (setting("ssl.client.auth") ?? "none") !== "none"
      ? "SSL with client certificates"
      : protocol
  })
}

function oldestClients(source: Side, target: Side): string {
  const older = [...source.offered].flatMap(([key, { minVersion }]) => {
    const lowest = target.offered.get(key)?.minVersion ?? 0
    return minVersion < lowest ? `${apiName(key)} below version ${lowest}` : []
  })
  const need = "Clients need the protocol of Kafka 2.1 or later"
  return older.length === 0
    ? `${need}. The source serves no older clients either.`
    : `${need}. The source also serves older requests, such as ${older.slice(0, EXAMPLES_MAX).join(", ")}. ` +
        "Replace kafka-node, and set Sarama's Version to at least 2.1."
}

export function clientChanges(source: Side, target: Side): ReadonlyArray<string> {
  const lacked = [...source.offered.keys()]
    .filter((key) => !target.offered.has(key) && !INTERNAL.has(key))
    .map((key) => FEATURES[key] ?? apis.get(key)?.name ?? `API key ${key}`)
  const [there, here] = [loginsOf(source.configs), loginsOf(target.configs)]
  const cluster = source.clusterId === target.clusterId ? "" : `, and the cluster id becomes ${target.clusterId}`
  return [
    oldestClients(source, target),
    ...naming("Only the source offers these APIs", [...new Set(lacked)]),
    ...(there.length === 0 || here.length === 0
      ? ["The listeners cannot be compared. Check that the target accepts your clients' logins. It has no Kerberos."]
      : naming(
          "Only the source accepts these connections",
          [...new Set(there)].filter((one) => !here.includes(one)),
          `The target accepts ${[...new Set(here)].join(", ")}.`
        )),
    `A batch can have at most ${MAX_MESSAGE_BYTES_LIMIT} bytes (almost 16 MiB), whatever max.message.bytes is in the source.`,
    `Topics get new ids${cluster}. Producer ids and transactions do not move. Restart every client, even if its address stays the same.`
  ]
}

const readSide = Effect.fnUntraced(function* (client: KafkaClient): Effect.fn.Return<Side, ClientError> {
  const { clusterId } = yield* client.retry(() => client.metadata([]))
  const { offered } = yield* client.at(toAny(), Effect.succeed)
  return { clusterId, offered, configs: (yield* brokerConfigs(client, yield* client.anyNodeId())) ?? {} }
})

export const planClients = ({ source, target }: Mirror): Effect.Effect<ReadonlyArray<string>, ClientError> =>
  Effect.zipWith(readSide(source), readSide(target), clientChanges)
