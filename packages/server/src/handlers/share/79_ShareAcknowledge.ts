/**
 * ShareAcknowledge (key 79): acknowledges records without acquiring more, or closes a share session.
 *
 * Versions: v2 lock renewal (KIP-1222).
 * @see KIP-932
 */
import { ShareAcknowledgeApi } from "@chronik-effect/core/protocol/messages/79_ShareAcknowledge.ts"
import { makeShareHandler } from "./ShareHandler.ts"

export const make = makeShareHandler({
  api: ShareAcknowledgeApi,
  fetchOf: () => undefined,
  partitionOf: ({ partition, acknowledgeError }, currentLeader) => ({
    partitionIndex: partition,
    errorCode: acknowledgeError?.errorCode,
    errorMessage: acknowledgeError?.message,
    currentLeader
  })
})
