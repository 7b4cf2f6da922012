/**
 * Fork detection: detects that the cluster's metadata log has lost entries that this node has acted on.
 *
 * That happens when a voter is restored from a volume snapshot and forms a majority with a lagging voter. The cluster
 * then assigns the same leader epochs and log ids a second time, so this node could no longer tell its own records from
 * the leader's. The node therefore must not let the leader replace such entries.
 *
 * The Raft commit index is lost on restart, but the partition logs give a lower bound for it: a partition log contains
 * an epoch only if the metadata entry that started the epoch was committed. Other lost entries, such as fences,
 * endanger no records and are truncated like any uncommitted entry.
 */
import { decodeCommand } from "../metadata/CommandCodec.ts"
import type { MetadataImage, PartitionImage } from "../metadata/MetadataImage.ts"
import { replay } from "../metadata/Replay.ts"
import { decodeSnapshot } from "../metadata/Snapshot.ts"
import { type Entry, EntryKind } from "../raft/Entry.ts"
import type { Message, SnapshotChunk } from "../raft/Message.ts"
import { Assembly } from "../raft/SnapshotAssembly.ts"

export interface HistoryPorts {
  /** Returns the applied metadata image. */
  readonly image: () => MetadataImage
  readonly term: () => number
  readonly entryAt: (index: number) => Entry | undefined
  readonly contradictedAt: (message: Message) => number | undefined
  /**
   * Returns a lookup for the latest epoch in this node's log of a partition (-1 for none), or undefined until the
   * partition logs are loaded.
   */
  readonly latestEpoch: () => ((logId: number) => number) | undefined
}

/** The result of a check. On `undecided`, the caller drops the message, and the leader sends it again. */
export type Verdict = "consistent" | "undecided" | "forked"

/**
 * A partition whose local log contains the leader epoch of `partitionImage`, which proves that the election of that
 * epoch was committed.
 */
interface Proof {
  readonly topicId: string
  readonly partitionImage: PartitionImage
}

/** Returns `image` with all following entries applied, whether committed or not. */
export const replayAll = (image: MetadataImage, entryAt: (index: number) => Entry | undefined): MetadataImage => {
  let result = image
  for (let entry = entryAt(Math.max(1, image.offset)); entry !== undefined; entry = entryAt(entry.index + 1)) {
    const { kind, payload, index } = entry
    if (kind === EntryKind.Command) result = replay(result, decodeCommand(payload), index).image
  }
  return result
}

export class KnownHistory {
  readonly #ports: HistoryPorts
  #assembly: Assembly | undefined

  constructor(ports: HistoryPorts) {
    this.#ports = ports
  }

  /**
   * Checks a message before Raft processes it. The check replays the local log only if the message would replace part
   * of that log.
   */
  check(message: Message): Verdict {
    const ports = this.#ports
    const index = ports.contradictedAt(message)
    if (index !== undefined && index < ports.image().offset) return "forked"
    const isChunk = message._tag === "SnapshotChunk" && message.term >= ports.term()
    if (message._tag === "Append" && message.previousIndex > 0) this.#assembly = undefined
    if (index === undefined && !isChunk) return "consistent"
    const latestEpoch = ports.latestEpoch()
    if (latestEpoch === undefined) return "undecided"
    const leaderImage = isChunk ? this.#assemble(message) : undefined
    if (index === undefined && leaderImage === undefined) return "consistent"
    const localImage = replayAll(ports.image(), ports.entryAt)
    const proofs = proofsIn(localImage, latestEpoch)
    const committedOffset = proofs.reduce((max, { partitionImage }) => Math.max(max, partitionImage.electedAt), 0)
    if (index !== undefined && index < committedOffset) return "forked"
    if (leaderImage === undefined) return "consistent"
    return contradictsLocalLogs(leaderImage, proofs) ||
      hasConflictingRegistrations(leaderImage, localImage, committedOffset)
      ? "forked"
      : "consistent"
  }

  /** Collects snapshot chunks, and returns the leader's image once the last chunk has arrived. */
  #assemble(chunk: SnapshotChunk): MetadataImage | undefined {
    if (this.#assembly?.belongs(chunk) !== true) this.#assembly = new Assembly(chunk)
    const assembly = this.#assembly!
    assembly.add(chunk)
    if (!assembly.complete) return undefined
    this.#assembly = undefined
    return decodeSnapshot(assembly.finish().payload)
  }
}

const proofsIn = (image: MetadataImage, latestEpoch: (logId: number) => number): ReadonlyArray<Proof> =>
  [...image.topics()].flatMap(({ topicId, partitions }) =>
    partitions
      .filter((one) => latestEpoch(one.logId) >= one.leaderEpoch)
      .map((partitionImage) => ({ topicId, partitionImage }))
  )

/**
 * Returns whether the leader's image contradicts the local partition logs. Without a fork, epochs and their election
 * offsets increase together, and a log id is assigned only once.
 */
const contradictsLocalLogs = (leaderImage: MetadataImage, proofs: ReadonlyArray<Proof>): boolean => {
  const logIds = new Set([...leaderImage.topics()].flatMap(({ partitions }) => partitions.map(({ logId }) => logId)))
  return proofs.some(({ topicId, partitionImage: { partition, logId, leaderEpoch, electedAt } }) => {
    if (electedAt > leaderImage.offset) return false
    const other = leaderImage.topicById(topicId)?.partitions[partition]
    if (other === undefined) return logId >= leaderImage.nextLogId || logIds.has(logId)
    if (other.logId !== logId || other.leaderEpoch < leaderEpoch) return true
    return other.leaderEpoch === leaderEpoch ? other.electedAt !== electedAt : other.electedAt <= electedAt
  })
}

/**
 * Returns whether the images have conflicting registrations. That reveals a fork, because the restored node registers
 * right after the fork, at an offset where this node has a different entry.
 */
const hasConflictingRegistrations = (
  leaderImage: MetadataImage,
  localImage: MetadataImage,
  committedOffset: number
): boolean =>
  [...leaderImage.brokers.values()].some(({ nodeId, registeredAt, incarnation }) => {
    const known = localImage.brokers.get(nodeId)
    if (known === undefined || registeredAt > committedOffset || known.registeredAt > registeredAt) return false
    return known.incarnation !== incarnation
  })
