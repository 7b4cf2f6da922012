/**
 * Where what comes from peers goes: each part of the node takes its messages when it is there. Until then they are lost, as on a
 * broken connection, and their senders repeat them.
 *
 * It also knows who the peers said they are, for a node that has to find out whether there is a cluster.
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

const nobody = (): void => {}

export class PeerSwitch extends Context.Service<
  PeerSwitch,
  {
    raft: (message: PeerLanes["raft"]) => void
    replicas: (message: PeerLanes["replica"]) => void
    forwards: (from: number, message: ForwardMessage) => void
    controls: (from: number, message: ControllerMessage) => void
    transactions: (from: number, message: TransactionMessage) => void
    /** False drops a control message of this peer. */
    accepts: (from: number, message: PeerLanes["control"]) => boolean
    connected: () => void
    disconnected: (peer: number) => void
    gone: (peer: number) => void
    /** Somebody has said who he is. */
    greeted: () => void
    /** Somebody has connected to this node, and is among `senders`. */
    introduced: () => void
    /** By node: questions for a vote that came before anybody took them. A cluster that begins would wait for their repetition. */
    readonly earlyQuestions: Map<number, PeerLanes["raft"]>
    /** By node: what each said when its connection last began. */
    readonly identities: ReadonlyMap<number, PeerIdentity>
    /** By node: the process that sends, as it has said. */
    readonly senders: ReadonlyMap<number, PeerIdentity>
    /** Also for what a node says to itself. */
    readonly control: (from: number, message: PeerLanes["control"]) => void
  }
>()("chronik/PeerSwitch") {
  static readonly layer: Layer.Layer<PeerSwitch, never, Peers> = Layer.effect(
    PeerSwitch,
    Effect.map(Peers, (peers) => {
      const identities = new Map<number, PeerIdentity>()
      const senders = new Map<number, PeerIdentity>()
      const earlyQuestions = new Map<number, PeerLanes["raft"]>()
      const parts: PeerSwitch["Service"] = {
        raft: (message) => {
          if (message._tag === "PreVote") earlyQuestions.set(message.from.node, message)
        },
        earlyQuestions,
        replicas: nobody,
        forwards: nobody,
        controls: nobody,
        transactions: nobody,
        accepts: () => true,
        connected: nobody,
        disconnected: nobody,
        gone: nobody,
        greeted: nobody,
        introduced: nobody,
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
          parts.greeted()
          parts.connected()
        },
        introduced: (peer) => {
          senders.set(peer.node, peer)
          parts.introduced()
        },
        disconnected: (peer) => parts.disconnected(peer),
        gone: (peer) => parts.gone(peer),
        drained: nobody
      }
      peers.handle(handler)
      return parts
    })
  )
}
