/**
 * Simulates a network partition, for test clusters. While the node is partitioned, its messages to and from peers are
 * dropped. Its connections stay open, as they do when a cable is pulled.
 */
import { Effect, Layer } from "effect"
import { PeerRpc } from "./PeerRpc.ts"
import { Peers } from "./Peers.ts"

export const layerNetworkPartition = (isPartitioned: () => boolean): Layer.Layer<Peers, never, Peers> =>
  Layer.effect(
    Peers,
    Effect.map(Peers, (peers) =>
      Peers.of({
        ...peers,
        send: (to, lane, message, sent, parent) =>
          isPartitioned() ? sent?.() : peers.send(to, lane, message, sent, parent),
        handle: (handler) =>
          peers.handle({
            ...handler,
            receive: (from, lane, message, parent) => {
              if (!isPartitioned()) handler.receive(from, lane, message, parent)
            }
          })
      })
    )
  )

/** Drops the calls of transactions and share groups. The admin port still reaches the node. */
export const layerPartitionedCalls = (isPartitioned: () => boolean): Layer.Layer<PeerRpc, never, PeerRpc> => {
  const unlessCut = <A, E>(tag: string, run: () => Effect.Effect<A, E>): Effect.Effect<A, E> =>
    Effect.suspend(() => ((tag === "Transaction" || tag === "Share") && isPartitioned() ? Effect.never : run()))
  return Layer.effect(
    PeerRpc,
    Effect.map(PeerRpc, ({ call, serve }) =>
      PeerRpc.of({
        call: (node, tag, payload) => unlessCut(tag, () => call(node, tag, payload)),
        serve: (tag, handler) => serve(tag, (payload, from) => unlessCut(tag, () => handler(payload, from)))
      })
    )
  )
}
