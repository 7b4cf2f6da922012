/** Keeps `import.source` away from older releases, which would let producers write to the topic. */
import { IMPORT_SOURCE } from "../config/TopicConfig.ts"
import { nodesWithoutSupport } from "./KnownCommands.ts"
import type { MetadataImage } from "./MetadataImage.ts"

export const importConfigProblem = (
  configs: ReadonlyMap<string, string>,
  image: MetadataImage,
  isInternal: boolean = false
): string | undefined => {
  if (!configs.has(IMPORT_SOURCE)) return undefined
  if (isInternal) return `An internal topic cannot have ${IMPORT_SOURCE}.`
  const [node] = nodesWithoutSupport(image, { _tag: "Imports" })
  return node === undefined
    ? undefined
    : `Node ${node} runs a release that cannot restore from an archive. Upgrade or remove that node first.`
}
