/** Formats messages for the trace as one short line each: the tag and the relevant fields. */
import { errorName } from "../../../packages/core/src/model/ErrorCode.ts"
import type { ControlMessage } from "../../../packages/core/src/peer/PeerMessage.ts"
import type { Message } from "../../../packages/core/src/raft/Message.ts"
import type { OffsetAndEpoch } from "../../../packages/core/src/replication/OffsetAndEpoch.ts"
import type { ReplicationMessage } from "../../../packages/core/src/replication/Proposal.ts"
import type { SimBatch } from "../World.ts"

const place = ({ epoch, offset }: OffsetAndEpoch): string => `${epoch}:${offset}`

export const describeMessage = (message: unknown): string => {
  const one = message as Message | ReplicationMessage<SimBatch> | ControlMessage
  switch (one._tag) {
    case "PreVote":
    case "Vote":
      return `${one._tag} t${one.term} log ${one.lastIndex}/${one.lastTerm}`
    case "PreVoteResponse":
      return `PreVote t${one.term} ${one.granted ? "granted" : "denied"}`
    case "VoteResponse":
      return `Vote t${one.term} ${one.granted ? "granted" : "denied"}`
    case "Append":
      return `Append t${one.term} ${one.previousIndex}+${one.entries.length} c${one.commit} r${one.round}`
    case "AppendResponse":
      return `Append t${one.term} ${one.mismatch === null ? `match ${one.matchIndex}` : `not ${one.mismatch.previousIndex}`} r${one.round}`
    case "SnapshotChunk":
      return `Snapshot ${one.snapshotIndex} at ${one.offset}/${one.totalBytes}`
    case "SnapshotResponse":
      return `Snapshot ${one.snapshotIndex} ${one.installed ? "installed" : `has ${one.receivedBytes}`}`
    case "Proposal":
      return `Proposal #${one.first} ${one.entries
        .map(({ partition, epoch, baseOffset, endOffset }) => `p${partition} ${epoch}:${baseOffset}→${endOffset}`)
        .join(" ")}`
    case "ProposalAcknowledgement":
      return `Ack #${one.first}→${one.end}`
    case "Frame":
      return `Frame p${one.partition} e${one.epoch} ${place(one.previous)}→${place(one.end)} hw${one.highWatermark}`
    case "Acknowledgement":
      return `Ack p${one.partition} e${one.epoch} ${place(one.verified)}`
    case "Mismatch":
      return `Mismatch p${one.partition} e${one.epoch} at ${place(one.previous)}, has ${place(one.hint)}`
    case "Refusal":
      return `Refusal p${one.partition} e${one.epoch}, promised ${one.promised}`
    case "Promise":
      return `Promise ${one.request.partitions.map(({ partition, epoch }) => `p${partition} e${epoch}`).join(" ")}`
    case "Promised":
      return `Promised ${one.answers
        .map(({ partition, epoch, answer: response }) =>
          response._tag === "Position"
            ? `p${partition} e${epoch} ${place(response.position)}`
            : `p${partition} ${response._tag}`
        )
        .join(" ")}`
    case "ForwardWrite":
      return `Forward ${one.command._tag}`
    case "ForwardAnswer":
      return `Forward ${errorName(one.errorCode)}`
    case "Order":
      return `Order ${one.order._tag}`
    default:
      return one._tag
  }
}
