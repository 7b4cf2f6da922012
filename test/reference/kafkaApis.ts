/** Renders the list of Kafka APIs. A smoke test compares the same API table with a broker's ApiVersions response. */
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { page, table } from "./markdown.ts"

/** The APIs that Kafka's clients can send, and that the codec does not have. */
export const UNSUPPORTED_APIS: ReadonlyArray<readonly [key: number, name: string, feature: string]> = [
  [71, "GetTelemetrySubscriptions", "Client telemetry (KIP-714)"],
  [72, "PushTelemetry", "Client telemetry (KIP-714)"],
  [88, "StreamsGroupHeartbeat", "Streams rebalance protocol (KIP-1071)"],
  [89, "StreamsGroupDescribe", "Streams rebalance protocol (KIP-1071)"],
  [93, "StreamsGroupTopologyDescriptionUpdate", "Topology descriptions of streams groups"],
  [94, "UnregisterController", "Dedicated controllers. Use `cluster remove-node`"]
]

export const kafkaApisPage = (): string =>
  page(
    "Kafka API reference",
    "This page lists the Kafka protocol APIs that a broker supports. For differences in behavior, see [Coming from Kafka](../coming-from-kafka.md).",
    "## Supported APIs",
    `A broker reports these ${apis.size} APIs and version ranges in its ApiVersions response.`,
    table(
      ["Key", "API", "Min version", "Max version"],
      Array.from(apis.values(), ({ key, name, minVersion, maxVersion }) =>
        [key, name, minVersion, maxVersion].map(String)
      )
    ),
    "As in Apache Kafka 4, Produce versions 0 to 2 are advertised because older librdkafka releases check for them, but requests with these versions are rejected.",
    "## Unsupported APIs",
    "A broker does not advertise these client APIs.",
    table(
      ["Key", "API", "Feature"],
      UNSUPPORTED_APIS.map((row) => row.map(String))
    ),
    "The remaining API keys are internal to Kafka's brokers and controllers. chronik-effect uses its own protocol " +
      "between nodes, so its nodes cannot join an Apache Kafka cluster."
  )
