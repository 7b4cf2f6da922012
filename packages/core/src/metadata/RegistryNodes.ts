/**
 * Tracks which nodes run the schema registry. Such a node registers a pseudo-endpoint that is never given to clients,
 * and that older releases preserve.
 */
import { booleanOf } from "../config/ConfigDefinition.ts"
import { VALIDATION_CONFIGS } from "../config/TopicConfig.ts"
import type { EndpointImage } from "../model/Registration.ts"
import type { BrokerImage, MetadataImage } from "./MetadataImage.ts"

export const SCHEMAS_TOPIC = "_schemas"

export const REGISTRY_ENDPOINT: EndpointImage = {
  listener: "chronik-schema-registry",
  host: "",
  port: 0,
  securityProtocol: "PLAINTEXT"
}

export const runsRegistry = (broker: BrokerImage | undefined): boolean =>
  broker?.endpoints.some(({ listener }) => listener === REGISTRY_ENDPOINT.listener) === true

/**
 * Returns a message if the topic configs add schema validation, but a node could not perform it. Even the value false is
 * rejected, because an older release would reject every later change to a topic that has an unknown config.
 */
export const validationProblem = (
  configs: ReadonlyMap<string, string>,
  image: MetadataImage,
  before?: ReadonlyMap<string, string>
): string | undefined => {
  const isAdded = (name: string): boolean =>
    configs.has(name) &&
    (before?.has(name) !== true || (booleanOf(configs.get(name)!) && !booleanOf(before.get(name)!)))
  const name = VALIDATION_CONFIGS.find(isAdded)
  const lacking = name === undefined ? undefined : [...image.brokers.values()].find((broker) => !runsRegistry(broker))
  return (
    lacking &&
    `${name} needs the built-in schema registry on every node, but node ${lacking.nodeId} does not run it. Start ` +
      "the node with --schema-registry, or leave the config out."
  )
}
