/**
 * The other nodes of the cluster as this one reaches them.
 *
 * Each node opens two connections to each peer, to send on: one for `raft` and `control`, which carries `effect/rpc`, and one for
 * `replica`, framed by hand, so that a vote never waits behind a megabyte. Each is opened again for ever, after 50 ms to 1 s with
 * jitter. What is sent within a turn of the loop leaves in one write.
 *
 * `send` never waits and never fails. What cannot go out (no connection, or more unsent bytes than a peer may cost) is dropped:
 * the machines repeat what matters. A broken connection is told, since everything in flight may be lost.
 *
 * Not here: what messages mean, who is alive, who leads.
 */
import type { TunnelKind } from "@chronik-effect/core/peer/Handshake.ts"
import type { PeerAddress, PeerLane, PeerLanes } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Context, type Effect } from "effect"
import type { ClientSocket, ClientSocketHandlers, ConnectFailed } from "../io/NetClient.ts"

export type { PeerAddress } from "@chronik-effect/core/peer/PeerMessage.ts"

/** What a node says of itself when a connection begins. */
export interface PeerIdentity {
  readonly node: number
  /** Of the disk behind the node. */
  readonly directoryId: string
  /** Null: not in a cluster yet, and without a configured id; it fits any. */
  readonly clusterId: string | null
  /** Its metadata log is not empty: a cluster that begins must not begin around it. */
  readonly holdsMetadata: boolean
  /** Of its process. Undefined: it does not say. */
  readonly incarnation?: number | undefined
  /** The nodes that it waits for to begin a cluster, itself among them. Undefined: it begins none, or does not say. */
  readonly founders?: ReadonlyArray<number> | undefined
  /** It accepts tunnels. Undefined: an older release. */
  readonly tunnels?: boolean | undefined
}

/** The called end of a tunnel: `handlers` send to the caller, and the result gets what the caller sends. Undefined: rejected. */
export type TunnelService = (from: number, kind: TunnelKind, handlers: ClientSocketHandlers) => ClientSocket | undefined

/** Connections over the peer port to a service of another node, authenticated and encrypted like all traffic between nodes. */
export class PeerTunnels extends Context.Service<
  PeerTunnels,
  {
    /** The peer is connected and runs a release without tunnels. */
    readonly isUnsupportedBy: (peer: number) => boolean
    /** Fails at once unless the peer is connected and accepts tunnels. */
    readonly open: (
      peer: number,
      kind: TunnelKind,
      handlers: ClientSocketHandlers
    ) => Effect.Effect<ClientSocket, ConnectFailed>
    /** Accepts tunnels from now on. Called once, by the wiring. */
    readonly serve: (service: TunnelService) => void
  }
>()("chronik/PeerTunnels") {}

/** Who takes what comes in: called synchronously, one call at a time. Must not throw. */
export interface PeerHandler {
  /** The bytes of a `replica` message's batches are lent for this call: who keeps them, copies (`ownedFrame`). */
  readonly receive: <Lane extends PeerLane>(from: number, lane: Lane, message: PeerLanes[Lane]) => void
  /** Both connections on which this node sends to the peer stand. Told again after each reconnect. */
  readonly connected: (peer: PeerIdentity) => void
  /** Who sends on a connection that the peer has opened: told before its first message. */
  readonly introduced?: (peer: PeerIdentity) => void
  /** A connection to or from the peer broke: what was in flight either way may be lost. A hint that may come late. */
  readonly disconnected: (peer: number) => void
  /** Nothing listens for the peer any more, and no connection of it stands: its process has ended. Told with each further attempt. */
  readonly gone: (peer: number) => void
  /** All that one read of a socket brought has been received: answers can leave together. */
  readonly drained: () => void
}

export class Peers extends Context.Service<
  Peers,
  {
    /**
     * One way, in order within a lane, never waits. The message must not be changed afterwards; the bytes of a `replica` batch
     * must stay as they are until `sent` is called (once, also when the message is dropped).
     */
    readonly send: <Lane extends PeerLane>(to: number, lane: Lane, message: PeerLanes[Lane], sent?: () => void) => void
    /** Bytes of `replica` messages that wait for the peer to read. A replicator stops at a bound of its own. */
    readonly unsentBytes: (to: number) => number
    readonly isConnected: (to: number) => boolean
    /** What \`gone\` told still holds. */
    readonly hasEnded: (to: number) => boolean
    /** Takes all messages from now on; those that came before are lost, as on a broken connection. Called once, by the wiring. */
    readonly handle: (handler: PeerHandler) => void
    /** The peers to be connected to; others are let go. The metadata knows more nodes than the command line. */
    readonly reach: (peers: ReadonlyArray<PeerAddress>) => void
    /**
     * This node knows its cluster from now on. Who had let it in before, or was let in, though he belongs to another one, is sent away:
     * connections that begin now say so.
     */
    readonly belong: (clusterId: string) => void
    /** Begins the connections to a peer anew: it says who it is only then. */
    readonly greetAgain: (peer: number) => void
    /** Where this node listens for its peers. */
    readonly port: number
  }
>()("chronik/Peers") {}
