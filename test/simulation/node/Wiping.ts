/** Which disks may be lost without breaking the promises: what a wipe takes must be what every quorum can spare (rule 18). */
import type { Member } from "../../../packages/core/src/raft/Entry.ts"
import type { SimNode } from "./SimNode.ts"

const majority = (count: number): number => Math.floor(count / 2) + 1

const survives = (nodes: ReadonlyArray<SimNode>, members: ReadonlyArray<Member>, lost: number): boolean => {
  const intact = members.filter(({ node, directoryId }) => nodes[node - 1]!.directoryId === directoryId)
  return !intact.some(({ node }) => node === lost) || intact.length - 1 >= majority(members.length)
}

/** Whether all others are up, and in the eyes of each the voters keep a majority whose disks are their own. */
export const votersSpare = (nodes: ReadonlyArray<SimNode>, lost: number): boolean =>
  nodes.every(({ node, raft }) => {
    if (raft === undefined) return node === lost
    // Where it has not heard yet who votes, the disk may be the only one that knows.
    const { voters } = raft.configuration
    return voters.length > 0 && survives(nodes, voters, lost)
  })

/**
 * Whether, in the eyes of every node, each set that holds `lost` keeps a majority of members whose disks are their own. Nothing
 * may be on its way that changes the sets: all others are up, and their leader has applied all that it has.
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
        // On its way to fewer replicas the controller would count on a disk of whose loss it has not heard yet.
        if (partition.target.length + partition.adding.length > 0) return false
        const replicas = partition.replicas.map((id, i) => ({ node: id, directoryId: partition.directories[i]! }))
        const counted = replicas.filter((replica) => !partition.adding.includes(replica.node))
        if (!survives(nodes, counted, lost)) return false
      }
    }
    return true
  })
}
