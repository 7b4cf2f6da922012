/**
 * Simulates a network partition, for test clusters. While the node is partitioned, its messages to and from peers are
 * dropped. Its connections stay open, as they do when a cable is pulled.
 */
import { Effect, Layer } from "effect"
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
