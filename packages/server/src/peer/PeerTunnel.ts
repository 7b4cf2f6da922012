/**
 * The initiating end of a tunnel: a connection to another node's peer port that carries bytes in both directions after
 * the handshake.
 *
 * A tunnel is opened on demand and is not reopened. Each write arrives as one piece.
 */

import { encodeHandshake, type TunnelKind } from "@chronik-effect/core/peer/Handshake.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { type ClientSocket, type ClientSocketHandlers, ConnectFailed } from "@chronik-effect/platform/net/NetClient.ts"
import { Deferred, Effect } from "effect"
import { type Credentials, HandshakeInitiator } from "./PeerAuthentication.ts"
import { FRAME_BYTES_MAX, FrameType, frame, IncomingFrames } from "./PeerFrames.ts"
import { feedFrames, HANDSHAKE_MS_MAX, type PeerLink } from "./PeerLink.ts"

/** Opens a tunnel. `link` is an existing link to the same peer, and supplies its address. */
export const openTunnel = Effect.fnUntraced(function* (
  link: PeerLink,
  kind: TunnelKind,
  credentials: Credentials,
  handlers: ClientSocketHandlers
): Effect.fn.Return<ClientSocket, ConnectFailed> {
  const { node, host, port } = link.peer
  const caller = new HandshakeInitiator(credentials, node)
  const accepted = Deferred.makeUnsafe<void, ConnectFailed>()
  let isOpen = false
  const fail = (message: string) => {
    Deferred.doneUnsafe(accepted, Effect.fail(new ConnectFailed({ host, port, code: endSentence(message, "") })))
    socket.close()
  }
  const frames = new IncomingFrames((type, bytes, start, end) => {
    if (isOpen) return type === FrameType.Payload ? handlers.data(bytes.slice(start, end)) : undefined
    const step = caller.receive(bytes.slice(start, end))
    if (step._tag === "Refused") return fail(step.sentence)
    if (step._tag === "Answer") return socket.write(frame(FrameType.Handshake, [encodeHandshake(step.message)]))
    isOpen = true
    frames.maxBytes = FRAME_BYTES_MAX
    Deferred.doneUnsafe(accepted, Effect.void)
  })
  const socket: ClientSocket = yield* link.connect({
    data: (bytes) => feedFrames(frames, bytes, fail),
    closed: (reason) => (isOpen ? handlers.closed(reason) : fail(reason))
  })
  socket.write(frame(FrameType.Handshake, [encodeHandshake(caller.hello(kind))]))
  yield* Deferred.await(accepted).pipe(
    Effect.timeoutOrElse({
      duration: HANDSHAKE_MS_MAX,
      orElse: () => Effect.fail(new ConnectFailed({ host, port, code: "timeout" }))
    }),
    Effect.onError(() => Effect.sync(socket.close))
  )
  return { ...socket, write: (parts, sent) => socket.write(frame(FrameType.Payload, parts), sent) }
})
