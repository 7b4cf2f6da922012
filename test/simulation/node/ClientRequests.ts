/** Handles client requests (`workload/ClientPort`) on a simulated node by passing them to its drivers. */
import { type ErrorCode, errorName } from "../../../packages/core/src/model/ErrorCode.ts"
import type { ClientRequest, ClientResponse, ErrorName } from "../workload/ClientPort.ts"
import type { Process } from "./Process.ts"

const name = (errorCode: ErrorCode): ErrorName => errorName(errorCode) as ErrorName

export const respondToClient = (
  process: Process,
  request: ClientRequest,
  respond: (response: ClientResponse) => void
): void => {
  const { metadata, replicas, control, raft } = process
  switch (request._tag) {
    case "Produce": {
      // Rule 25 also applies to acks=0 and acks=1.
      if (control.lostController) {
        process.host.cover("produce refused without controller")
        return respond({ _tag: "Produce", error: "NOT_LEADER_OR_FOLLOWER", baseOffset: -1, epoch: -1 })
      }
      const { topicId, partition, acks, batch } = request
      return replicas.produce(topicId, partition, acks, batch, ({ errorCode, baseOffset, epoch }) => {
        if (acks !== 0) respond({ _tag: "Produce", error: name(errorCode), baseOffset, epoch })
      })
    }
    case "Fetch": {
      const { errorCode, batches, highWatermark } = replicas.fetch(
        request.topicId,
        request.partition,
        request.offset,
        request.bytesMax
      )
      return respond({ _tag: "Fetch", error: name(errorCode), batches, highWatermark })
    }
    case "ReadTopic":
      return metadata.linearizable(
        (image) => image.topic(request.name),
        (topic, ok) =>
          respond({
            _tag: "ReadTopic",
            error: ok ? "NONE" : "NOT_CONTROLLER",
            topicId: topic?.topicId ?? null,
            minInSync: topic?.configs.get("min.insync.replicas") ?? null
          })
      )
    case "Propose":
      return metadata.propose(request.command, (error, result) =>
        respond({ _tag: "Propose", error: name(error), result: result ?? undefined })
      )
    case "Operator":
      return control.submit(request.order, (error) => respond({ _tag: "Operator", error: name(error) }))
    case "Where":
      return respond({
        _tag: "Where",
        image: metadata.image,
        configuration: raft.raft.configuration,
        raftLeader: raft.raft.leader?.node
      })
  }
}
