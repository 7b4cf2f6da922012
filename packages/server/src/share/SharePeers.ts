/** The calls of share groups to other nodes. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ShareCall, ShareReply } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Context, Effect, Layer } from "effect"
import { makePeerRequests, type PeerRequests } from "../peer/PeerRequests.ts"
import { PeerSwitch } from "../peer/PeerSwitch.ts"
import type { Peers } from "../peer/Peers.ts"

export const UNAVAILABLE: ShareReply = { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, partitions: [] }

/** Undefined on a standalone node. */
export const SharePeers = Context.Reference<PeerRequests<ShareCall, ShareReply> | undefined>("chronik/SharePeers", {
  defaultValue: () => undefined
})

export const layerSharePeers: Layer.Layer<never, never, PeerSwitch | Peers> = Layer.effect(
  SharePeers,
  Effect.gen(function* () {
    const { subscribe } = yield* PeerSwitch
    const requests = yield* makePeerRequests<ShareCall, ShareReply>({
      name: "share group request",
      part: "share groups",
      requestMessage: (id, call) => ({ _tag: "ShareCall", id, call }),
      responseMessage: (id, reply) => ({ _tag: "ShareReply", id, reply }),
      unavailable: () => UNAVAILABLE
    })
    yield* subscribe("share", {
      tell: ({ from, message, parent }) =>
        message._tag === "ShareCall"
          ? requests.onRequest(from, message.id, message.call, parent)
          : requests.onResponse(message.id, message.reply)
    })
    yield* subscribe("disconnected", { tell: ({ node }) => requests.giveUpOn(node) })
    yield* subscribe("exited", { tell: ({ node }) => requests.giveUpOn(node) })
    return requests
  })
)
