/** What the calls of a test cluster wait for. Each function says what is still missing, or returns undefined. */
import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { WRITE_PROBLEMS } from "@chronik-effect/core/model/Problem.ts"
import type { ClusterNode } from "./ClusterNode.ts"
import type { Topology } from "./Topology.ts"

export const NO_MAJORITY = "No majority of the nodes is running and connected, so the cluster cannot elect leaders."

const hasDiskProblem = ({ view }: ClusterNode): boolean => WRITE_PROBLEMS.some((kind) => view?.health.has(kind))

/** Returns the nodes that can lead and replicate partitions. */
export const availableNodes = (topology: Topology): ReadonlyArray<ClusterNode> =>
  topology.majority().filter((node) => !hasDiskProblem(node))

const first = <A>(items: Iterable<A>, missing: (item: A) => string | undefined): string | undefined => {
  for (const item of items) {
    const found = missing(item)
    if (found !== undefined) return found
  }
  return undefined
}

/** Returns the newest metadata that a running node has. */
export function newestImage({ nodes }: Topology): MetadataImage | undefined {
  const images = nodes.flatMap(({ view }) => view?.metadata.image() ?? [])
  return images.sort((a, b) => b.offset - a.offset)[0]
}

/** The partition's leader must accept writes, and every available node must report it to clients. */
export function missingLeader(topology: Topology, topic: string, partition: PartitionImage): string | undefined {
  const { leader, leaderEpoch, partition: number } = partition
  const name = `${topic}-${number}`
  const available = availableNodes(topology)
  if (available.length === 0) return NO_MAJORITY
  const view = available.find(({ id }) => id === leader)?.view
  if (view === undefined) return `${name} has no leader. Its replicas are on nodes ${partition.replicas.join(", ")}.`
  const replica = view.partitions.find(topic, number)
  if (replica?.leads !== true || !replica.isEpochCommitted || replica.isIsolated) {
    return `Node ${leader} has not taken over ${name} yet.`
  }
  return first(available, ({ id, view }) => {
    if (view === undefined) return undefined
    const seen = view.metadata.image().topic(topic)?.partitions[number]
    return seen?.leaderEpoch === leaderEpoch ? undefined : `Node ${id} does not know the leader of ${name} yet.`
  })
}

function unsettledPartition(topology: Topology, topic: string, partition: PartitionImage): string | undefined {
  const ids = availableNodes(topology).map(({ id }) => id)
  const available = partition.replicas.filter((id) => ids.includes(id))
  const counted = partition.replicas.filter((id) => !partition.adding.includes(id))
  // Without a majority of its replicas, a partition stays as it is.
  if (counted.filter((id) => ids.includes(id)).length <= counted.length / 2) return undefined
  const missing = missingLeader(topology, topic, partition)
  if (missing !== undefined) return missing
  const replica = topology.node(partition.leader).view?.partitions.find(topic, partition.partition)
  if (replica?.closedWith !== ErrorCode.NONE) return `${topic}-${partition.partition} is offline.`
  const lagging = available.find((id) => !partition.isr.includes(id))
  return lagging === undefined ? undefined : `Node ${lagging} is not in sync for ${topic}-${partition.partition}.`
}

function unsettledNode(topology: Topology, node: ClusterNode, image: MetadataImage | undefined): string | undefined {
  const { id, view } = node
  const majority = topology.majority()
  const isListed = image?.brokers.get(id)?.fenced === false
  if (!majority.includes(node)) {
    if (majority.length > 0 && isListed) return `The controller has not fenced node ${id} yet.`
    return view?.health.has("no-controller") === false ? `Node ${id} has not noticed that it is cut off.` : undefined
  }
  if (view === undefined) return `Node ${id} is still starting.`
  if (hasDiskProblem(node)) return undefined
  if (!isListed || view.health.has("no-controller") || view.partitions.replication?.controller.mayBeDeposed()) {
    return `The controller has not confirmed node ${id} yet.`
  }
  return view.metadata.image().offset === image?.offset ? undefined : `The metadata of node ${id} is behind.`
}

/** The nodes must have drawn all consequences from the topology. */
export function unsettled(topology: Topology): string | undefined {
  const image = newestImage(topology)
  return (
    first(topology.nodes, (node) => unsettledNode(topology, node, image)) ??
    first(image?.topics() ?? [], ({ name, partitions }) =>
      first(partitions, (partition) => unsettledPartition(topology, name, partition))
    )
  )
}

/** Says why a node cannot lead or replicate. */
export function unavailable(topology: Topology, node: ClusterNode): string | undefined {
  const { id, state } = node
  if (state === "down") return `Node ${id} is down. Call restart(${id}).`
  if (state === "paused") return `Node ${id} is paused. Call resume(${id}).`
  if (hasDiskProblem(node)) return `The disk of node ${id} is full.`
  const majority = topology.majority()
  if (majority.length === 0) return undefined
  return majority.includes(node) ? undefined : `Node ${id} is cut off. Call heal().`
}

export const unhealthy = (topology: Topology): string | undefined =>
  first(topology.nodes, (node) => unavailable(topology, node)) ??
  (topology.majority().length === 0 ? `${NO_MAJORITY} Call heal().` : unsettled(topology))
