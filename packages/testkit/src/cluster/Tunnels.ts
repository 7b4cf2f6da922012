/**
 * The tunnels and calls through which the admin client reaches other nodes. They fail as soon as the other node is
 * unreachable, so that a call retries at the new leader instead of waiting for its timeout.
 */

import { PeerUnavailable } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { ConnectFailed } from "@chronik-effect/platform/net/NetClient.ts"
import type { Call, PeerRpc } from "@chronik-effect/server/peer/PeerRpc.ts"
import type { PeerTunnels } from "@chronik-effect/server/peer/Peers.ts"
import { Deferred, Effect } from "effect"
import { peerAddressOf } from "./PeerNetwork.ts"

export class Tunnels {
  readonly #canReach: (peer: number) => boolean
  readonly #open = new Set<{ readonly peer: number; close: () => void }>()

  constructor(canReach: (peer: number) => boolean) {
    this.#canReach = canReach
  }

  closeBroken(): void {
    for (const tunnel of this.#open) if (!this.#canReach(tunnel.peer)) tunnel.close()
  }

  overCalls(peers: PeerRpc["Service"]): PeerRpc["Service"] {
    const call: Call = (peer, tag, payload) =>
      Effect.suspend(() =>
        this.#canReach(peer)
          ? peers.call(peer, tag, payload)
          : Effect.fail(new PeerUnavailable({ reason: "unreachable", message: "it is paused or cut off" }))
      )
    return { ...peers, call }
  }

  over(tunnels: PeerTunnels["Service"]): PeerTunnels["Service"] {
    const open: PeerTunnels["Service"]["open"] = (peer, kind, { data, closed }) =>
      Effect.suspend(() => {
        const failure = Effect.fail(new ConnectFailed({ ...peerAddressOf(peer), code: "it is paused or cut off" }))
        if (!this.#canReach(peer)) return failure
        const broken = Deferred.makeUnsafe<never, ConnectFailed>()
        const tunnel = { peer, close: () => void Deferred.doneUnsafe(broken, failure) }
        this.#open.add(tunnel)
        const forget = (reason: string): void => {
          this.#open.delete(tunnel)
          closed(reason)
        }
        return Effect.raceFirst(tunnels.open(peer, kind, { data, closed: forget }), Deferred.await(broken)).pipe(
          Effect.tap((socket) => Effect.sync(() => Object.assign(tunnel, { close: socket.close }))),
          Effect.onError(() => Effect.sync(() => this.#open.delete(tunnel)))
        )
      })
    return { ...tunnels, open }
  }
}
