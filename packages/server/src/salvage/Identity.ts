/** Chooses the identity of the new directory. `node.json` has no checksum, so the metadata is believed before it. */
import { FORMAT_BASE, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Predicate } from "effect"
import { defaultNodeConfig } from "../config/NodeConfig.ts"
import { FORMAT, FORMAT_OLDEST, NODE_FILE, type NodeFile } from "../storage/directory/NodeFile.ts"
import type { Findings } from "./Report.ts"
import type { Source } from "./Source.ts"

/** From this format on, the migration steps convert no records. */
const FORMAT_WITH_FINAL_RECORDS = 4

export interface Identity {
  readonly file: NodeFile
  /** Whether the directory belonged to a cluster with other nodes. */
  readonly wasMember: boolean
}

const readFields = (source: Source, path: string): { readonly [field: string]: unknown } => {
  try {
    const json: unknown = JSON.parse(new TextDecoder().decode(source.read(path)))
    return Predicate.isObject(json) ? json : {}
  } catch (error) {
    if (error instanceof SyntaxError) return {}
    throw error
  }
}

const integer = (value: unknown): number | undefined =>
  typeof value === "number" && Number.isSafeInteger(value) && value >= 0 ? value : undefined

export const chooseIdentity = (
  source: Source,
  directory: string,
  image: MetadataImage,
  { losses, notes }: Findings,
  newId: () => string
): Identity => {
  const path = source.join(directory, NODE_FILE)
  const stored = readFields(source, path)
  const brokers = [...image.brokers.values()]
  const self = brokers.length === 1 ? brokers[0] : brokers.find(({ directoryId }) => directoryId === stored.directoryId)
  const nodeId = self?.nodeId ?? integer(stored.nodeId) ?? defaultNodeConfig.nodeId
  const wasMember =
    brokers.length > 1 || (brokers.length === 0 && source.exists(source.join(directory, "cluster.json")))
  const oldId = image.clusterId || (Predicate.isString(stored.clusterId) ? stored.clusterId : "")
  // With a new id, the former members cannot mistake this node for their own.
  const clusterId = wasMember || oldId === "" ? newId() : oldId
  if (wasMember) {
    notes.push(
      "The source belonged to a cluster. The result is a single node with a new cluster ID, and may have records that " +
        "the cluster never committed."
    )
    // A volume cannot know what the cluster did after it stopped.
    losses.push({ kind: "replica", message: "Any records and changes that reached only other nodes of the cluster." })
  } else if (oldId === "") losses.push({ kind: "metadata", message: `The cluster ID. It is now ${clusterId}.` })
  // The command that raised the format may be among the lost metadata.
  const format = integer(stored.format) ?? (losses.some(({ kind }) => kind === "metadata") ? FORMAT : image.format)
  if (format < FORMAT_OLDEST || format > FORMAT) {
    const message =
      `${path} has format ${format}, but this version reads formats ${FORMAT_OLDEST} to ${FORMAT}, so data may be ` +
      "missing. Unless that number is damaged, use the version that wrote the directory."
    losses.push({ kind: "unknown", message })
  }
  const reached = integer(stored.upgradingFrom) ?? format
  const upgradingFrom = reached >= FORMAT_OLDEST && reached < FORMAT_WITH_FINAL_RECORDS ? reached : undefined
  // Keep the format and the hold, so that a salvage does not end a held upgrade. No older format can be written.
  const kept = Math.max(FORMAT_BASE, image.format, Math.min(format, FORMAT))
  const formats = { format: kept, upgradingFrom, heldAt: integer(stored.heldAt) }
  return { file: { ...formats, clusterId, nodeId, directoryId: newId(), incarnation: 0 }, wasMember }
}
