/** Decides whether a topic may have schema validation, which needs the schema registry on every node. */
import { booleanOf } from "../config/ConfigDefinition.ts"
import { VALIDATION_CONFIGS } from "../config/TopicConfig.ts"
import type { MetadataImage } from "./MetadataImage.ts"

/** Returns a message if the topic configs turn on schema validation, but a node could not perform it. */
export const validationProblem = (
  configs: ReadonlyMap<string, string>,
  image: MetadataImage,
  before?: ReadonlyMap<string, string>
): string | undefined => {
  const isAdded = (name: string): boolean =>
    booleanOf(configs.get(name) ?? "false") && !booleanOf(before?.get(name) ?? "false")
  const name = VALIDATION_CONFIGS.find(isAdded)
  const lacking = name === undefined ? undefined : [...image.brokers.values()].find((broker) => !broker.runsRegistry)
  return (
    lacking &&
    `${name} needs the built-in schema registry on every node, but node ${lacking.nodeId} does not run it. Start ` +
      "the node with --schema-registry, or leave the config out."
  )
}
