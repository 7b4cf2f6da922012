/**
 * Routes messages from peers to the components of the node. Each component sets its callback when it starts. Until then
 * its messages are dropped, as on a broken connection, and their senders retry.
 *
 * `PeerSwitch` also records the peers' identities. A new node needs them to find out whether a cluster exists.
 */
import type {
  ControllerMessage,
  ForwardMessage,
  PeerLane,
  PeerLanes,
  TransactionMessage
} from "@chronik-effect/core/peer/PeerMessage.ts"
import { Context, Effect, Layer } from "effect"
import { type PeerHandler, type PeerIdentity, Peers } from "./Peers.ts"

const noop = (): void => {}

export class PeerSwitch extends Context.Service<
  PeerSwitch,
  {
    raft: (message: PeerLanes["raft"]) => void
    replicas: (message: PeerLanes["replica"]) => void
    forwards: (from: number, message: ForwardMessage) => void
    controls: (from: number, message: ControllerMessage) => void
    transactions: (from: number, message: TransactionMessage) => void
    /** Whether to accept a control message (any message except Raft and replication) from this peer. */
    accepts: (from: number, message: PeerLanes["control"]) => boolean
    connected: () => void
    disconnected: (peer: number) => void
    exited: (peer: number) => void
    /** Called when a peer's identity is added to `identities`. */
    identified: () => void
    /** Called when a peer has connected to this node and was added to `senders`. */
    introduced: () => void
    /**
     * The pre-vote requests that arrived before Raft started, by node. If they were dropped, a new cluster would have
     * to wait for the senders to retry.
     */
    readonly earlyPreVotes: Map<number, PeerLanes["raft"]>
    /** Each peer's identity from the latest outbound connection, by node. */
    readonly identities: ReadonlyMap<number, PeerIdentity>
    /** Each peer's identity from the latest inbound connection, by node. */
    readonly senders: ReadonlyMap<number, PeerIdentity>
    /** Routes a control message. A node's messages to itself also use this. */
    readonly control: (from: number, message: PeerLanes["control"]) => void
  }
>()("chronik/PeerSwitch") {
  static readonly layer: Layer.Layer<PeerSwitch, never, Peers> = Layer.effect(
    PeerSwitch,
    Effect.map(Peers, (peers) => {
      const identities = new Map<number, PeerIdentity>()
      const senders = new Map<number, PeerIdentity>()
      const earlyPreVotes = new Map<number, PeerLanes["raft"]>()
      const parts: PeerSwitch["Service"] = {
        raft: (message) => {
          if (message._tag === "PreVote") earlyPreVotes.set(message.from.node, message)
        },
        earlyPreVotes,
        replicas: noop,
        forwards: noop,
        controls: noop,
        transactions: noop,
        accepts: () => true,
        connected: noop,
        disconnected: noop,
        exited: noop,
        identified: noop,
        introduced: noop,
        identities,
        senders,
        control: (from, message) => {
          switch (message._tag) {
            case "ForwardWrite":
            case "ForwardAnswer":
              return parts.forwards(from, message)
            case "TransactionQuestion":
            case "TransactionCodes":
              return parts.transactions(from, message)
            default:
              return parts.controls(from, message)
          }
        }
      }
      const handler: PeerHandler = {
        receive: <Lane extends PeerLane>(from: number, lane: Lane, message: PeerLanes[Lane]) => {
          if (lane === "raft") parts.raft(message as PeerLanes["raft"])
          else if (lane === "replica") parts.replicas(message as PeerLanes["replica"])
          else if (parts.accepts(from, message as PeerLanes["control"]))
            parts.control(from, message as PeerLanes["control"])
        },
        connected: (peer) => {
          identities.set(peer.node, peer)
          parts.identified()
          parts.connected()
        },
        introduced: (peer) => {
          senders.set(peer.node, peer)
          parts.introduced()
        },
        disconnected: (peer) => parts.disconnected(peer),
        exited: (peer) => parts.exited(peer),
        drained: noop
      }
      peers.handle(handler)
      return parts
    })
  )
}
