/** Decides which disks may be lost without breaking a guarantee: only those that every quorum can spare (rule 18). */
import type { Member } from "../../../packages/core/src/raft/Entry.ts"
import type { SimNode } from "./SimNode.ts"

const majority = (count: number): number => Math.floor(count / 2) + 1

const survives = (nodes: ReadonlyArray<SimNode>, members: ReadonlyArray<Member>, lost: number): boolean => {
  const intact = members.filter(({ node, directoryId }) => nodes[node - 1]!.directoryId === directoryId)
  return !intact.some(({ node }) => node === lost) || intact.length - 1 >= majority(members.length)
}

/** Whether all other nodes are up, and each of them sees a majority of voters with intact disks without this one. */
export const votersSpare = (nodes: ReadonlyArray<SimNode>, lost: number): boolean =>
  nodes.every(({ node, raft }) => {
    if (raft === undefined) return node === lost
    // If a node does not know the voters yet, this disk may be the only one that does.
    const { voters } = raft.configuration
    return voters.length > 0 && survives(nodes, voters, lost)
  })

/**
 * Whether every node sees an intact majority without `lost` in each set that contains it. No set change may be pending:
 * all other nodes are up, and their leader has applied its whole log.
 */
export const mayWipe = (nodes: ReadonlyArray<SimNode>, lost: number): boolean => {
  const leaders = nodes.filter((node) => node.raft?.role === "leader" && node.node !== lost)
  const leader = leaders.sort((a, b) => b.raft!.term - a.raft!.term)[0]?.raft
  if (leader === undefined || leader.appliedIndex !== leader.lastIndex) return false
  if (!votersSpare(nodes, lost)) return false
  return nodes.every((node) => {
    const { raft, image } = node
    if (raft === undefined) return true
    for (const topic of image.topics()) {
      for (const partition of topic.partitions) {
        // While the set shrinks, the controller could rely on a disk whose loss it has not noticed yet.
        if (partition.target.length + partition.adding.length > 0) return false
        const replicas = partition.replicas.map((id, i) => ({ node: id, directoryId: partition.directories[i]! }))
        const counted = replicas.filter((replica) => !partition.adding.includes(replica.node))
        if (!survives(nodes, counted, lost)) return false
      }
    }
    return true
  })
}
