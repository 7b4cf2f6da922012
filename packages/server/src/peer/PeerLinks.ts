/**
 * Implements the `Peers` service on real sockets: the peer port, two outbound connections to each peer, and the
 * messages on them.
 */
import { printable } from "@chronik-effect/core/base/Printable.ts"
import type { LinkKind } from "@chronik-effect/core/peer/Handshake.ts"
import type { PeerLane, PeerLanes } from "@chronik-effect/core/peer/PeerMessage.ts"
import { decodeReplicaMessages } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import { Context, Duration, Effect, Exit, Layer, Scope } from "effect"
import { supervise } from "../actor/Supervisor.ts"
import { type ListenError, listen } from "../io/Net.ts"
import { Addresses, type Connect, ConnectFailed } from "../io/NetClient.ts"
import { monotonicMicros, Turn } from "../io/Turn.ts"
import type { WaitWords } from "../observe/Fibers.ts"
import { PeerAccepted } from "./PeerAccepted.ts"
import type { Credentials } from "./PeerAuthentication.ts"
import { type Calls, makeCalls, serveCalls } from "./PeerCalls.ts"
import { PeerLink } from "./PeerLink.ts"
import {
  type PeerAddress,
  type PeerHandler,
  type PeerIdentity,
  Peers,
  PeerTunnels,
  type TunnelService
} from "./Peers.ts"
import { openTunnel } from "./PeerTunnel.ts"
import { ReplicaFlight } from "./ReplicaFlight.ts"

export interface PeerLinksOptions extends Credentials {
  readonly host: string
  /** 0 selects any free port. */
  readonly port: number
}

/** The descriptions of what a connection's fiber waits for. */
const LINK_WAITS: WaitWords = { fibers: "the peer", time: "the delay before reconnecting" }
/** The maximum unsent bytes per connection to a peer that does not read. */
const UNSENT_CALLS_MAX = 16 * 1024 * 1024
const UNSENT_REPLICAS_MAX = 64 * 1024 * 1024
/** The same warning is logged at most once in this period, because a rejected peer retries several times per second. */
const REPEATED_MS = 60_000
const SENTENCES_MAX = 256
/**
 * An inbound connection that receives nothing, not even a ping, or that does not authenticate, is closed after one to
 * two of these periods.
 */
const SILENCE_MS = 10_000
/** The maximum number of inbound connections that have not authenticated yet. */
export const UNAUTHENTICATED_MAX = 32

const nobody = (): void => {}
const DEAF: PeerHandler = {
  receive: nobody,
  connected: nobody,
  disconnected: nobody,
  gone: nobody,
  drained: nobody
}

/** The outbound connections to one peer. */
interface Reached {
  readonly address: PeerAddress
  readonly scope: Scope.Closeable
  /** The peer's identity on each open connection. */
  readonly standing: ReadonlyMap<LinkKind, PeerIdentity>
  readonly calls: PeerLink
  readonly replicas: PeerLink
  readonly flight: ReplicaFlight
  readonly lanes: Calls
}

class PeerLinks {
  handler = DEAF
  tunnels: TunnelService = () => undefined
  readonly reached = new Map<number, Reached>()
  readonly accepted = new Set<PeerAccepted>()
  /** The peers that refused the last connection attempt. */
  readonly #refused = new Set<number>()
  readonly #credentials: Credentials
  readonly #scope: Scope.Scope
  readonly #turn = new Turn()
  readonly #run: (effect: Effect.Effect<unknown>) => void

  constructor(credentials: Credentials, scope: Scope.Scope, run: (effect: Effect.Effect<unknown>) => void) {
    this.#credentials = credentials
    this.#scope = scope
    this.#run = run
  }

  send<Lane extends PeerLane>(to: number, lane: Lane, message: PeerLanes[Lane], sent?: () => void): void {
    const peer = this.reached.get(to)
    if (peer === undefined) return sent?.()
    if (lane === "replica") {
      peer.flight.send(message as PeerLanes["replica"], sent)
      return
    }
    if (peer.calls.open) {
      if (lane === "raft") peer.lanes.raft(message as PeerLanes["raft"])
      else peer.lanes.control(message as PeerLanes["control"])
    }
    sent?.()
  }

  reach(peers: ReadonlyArray<PeerAddress>): void {
    const wanted = new Map(peers.map((peer) => [peer.node, peer]))
    const left: Array<Reached> = []
    for (const [node, reached] of this.reached) {
      const next = wanted.get(node)
      if (next !== undefined && next.host === reached.address.host && next.port === reached.address.port) {
        wanted.delete(node)
      } else {
        this.reached.delete(node)
        this.#refused.delete(node)
        left.push(reached)
      }
    }
    for (const peer of wanted.values()) this.#open(peer)
    this.#leave(left)
  }

  belong(clusterId: string): void {
    const isForeign = (peer: PeerIdentity | undefined) => peer?.clusterId != null && peer.clusterId !== clusterId
    const foreign = [...this.reached.values()].filter(({ standing }) => [...standing.values()].some(isForeign))
    this.#reopen(foreign)
    for (const connection of this.accepted) if (isForeign(connection.peer)) connection.close()
  }

  greetAgain(peer: number): void {
    const reached = this.reached.get(peer)
    if (reached !== undefined) this.#reopen([reached])
  }

  #reopen(peers: ReadonlyArray<Reached>): void {
    for (const { address } of peers) {
      this.reached.delete(address.node)
      this.#open(address)
    }
    this.#leave(peers)
  }

  /**
   * Closes the connections to these peers. Call it last: the handler is notified synchronously and may call `reach`
   * again.
   */
  #leave(peers: ReadonlyArray<Reached>): void {
    for (const { scope } of peers) this.#run(Scope.close(scope, Exit.void))
  }

  #open(address: PeerAddress): void {
    const scope = Scope.forkUnsafe(this.#scope)
    const standing = new Map<LinkKind, PeerIdentity>()
    const link = (kind: LinkKind, unsentBytesMax: number) =>
      new PeerLink({
        peer: address,
        kind,
        credentials: this.#credentials,
        turn: this.#turn,
        unsentBytesMax,
        opened: (identity) => {
          this.#refused.delete(address.node)
          standing.set(kind, identity)
          if (standing.size === 2) this.handler.connected(identity)
        },
        broken: () => {
          standing.delete(kind)
          this.handler.disconnected(address.node)
        },
        refused: () => {
          this.#refused.add(address.node)
          if (this.hasEnded(address.node)) this.handler.gone(address.node)
        }
      })
    const calls = link("calls", UNSENT_CALLS_MAX)
    const replicas = link("replicas", UNSENT_REPLICAS_MAX)
    const flight = new ReplicaFlight(replicas, this.#turn, () => this.handler.disconnected(address.node))
    const start = Effect.gen({ self: this }, function* () {
      const lanes = yield* makeCalls((bytes) => void calls.send([bytes], undefined))
      this.reached.set(address.node, { address, scope, standing, calls, replicas, flight, lanes })
      yield* supervise(
        { name: `calls to node ${address.node}`, part: "peers", waits: LINK_WAITS, restart: "always" },
        calls.run
      )
      yield* supervise(
        { name: `replicator to node ${address.node}`, part: "peers", waits: LINK_WAITS, restart: "always" },
        replicas.run
      )
    })
    this.#run(Scope.provide(start, scope))
  }

  hasEnded(peer: number): boolean {
    if (!this.#refused.has(peer)) return false
    // A peer with an open connection to this node is up, even if it listens at another address.
    for (const connection of this.accepted) if (connection.peer?.node === peer && !connection.isTunnel) return false
    return true
  }

  /**
   * Returns an error message if a node with the same id but another directory is already connected. The first node
   * stays, so that a mistyped node id cannot push a node and its data out of the cluster.
   */
  twinOf({ node, directoryId }: PeerIdentity): string | undefined {
    for (const { peer, isTunnel } of this.accepted) {
      if (isTunnel || peer?.node !== node || peer.directoryId === directoryId) continue
      return (
        `Two nodes have the id ${node} (directories ${peer.directoryId} and ${directoryId}). Give each node ` +
        "its own --node-id. If the node has a new disk, stop the process that uses the old disk first."
      )
    }
    return undefined
  }

  /**
   * Closes a peer's older connection of the same kind, so that a restarted peer does not have to wait for it to time
   * out.
   */
  replace(peer: number, kind: LinkKind, by: PeerAccepted): void {
    for (const other of this.accepted)
      if (other !== by && other.peer?.node === peer && other.kind === kind) other.close()
  }

  /**
   * Reconnects to a peer immediately. A peer that has just started usually connects to this node before this node's
   * next retry.
   */
  hurry(peer: number): void {
    const reached = this.reached.get(peer)
    reached?.calls.hurry()
    reached?.replicas.hurry()
  }

  /**
   * Adds an inbound connection. Over the limit, the address with the most unauthenticated connections loses its oldest,
   * so that one host cannot lock out the nodes.
   */
  add(connection: PeerAccepted): void {
    this.accepted.add(connection)
    const waiting = [...this.accepted].filter(({ peer }) => peer === undefined)
    if (waiting.length <= UNAUTHENTICATED_MAX) return
    const groups = [...Map.groupBy(waiting, ({ address }) => address).values()]
    const oldest = groups.reduce((most, group) => (group.length > most.length ? group : most))[0]!
    this.accepted.delete(oldest)
    oldest.close()
  }

  /**
   * Closes the connections that were idle since the last sweep. Tunnels are exempt: they send no pings, and their
   * service closes them.
   */
  sweep(): void {
    for (const connection of this.accepted) {
      if (connection.heard) connection.heard = false
      else if (!connection.isTunnel) connection.close()
    }
  }
}

/** Creates the `PeerTunnels` service. `connect` uses TLS if the nodes do. */
const tunnelsOf = (links: PeerLinks, credentials: Credentials, connect: Connect): PeerTunnels["Service"] => {
  const identityOf = (peer: number) => links.reached.get(peer)?.standing.get("calls")
  return {
    isUnsupportedBy: (peer) => identityOf(peer) !== undefined && identityOf(peer)?.tunnels !== true,
    open: (peer, kind, handlers) =>
      Effect.suspend(() => {
        const reached = links.reached.get(peer)
        if (reached !== undefined && identityOf(peer)?.tunnels === true) {
          return Effect.provideService(openTunnel(reached.calls, kind, credentials, handlers), Addresses, connect)
        }
        const { host, port } = reached?.address ?? { host: `node ${peer}`, port: 0 }
        return Effect.fail(new ConnectFailed({ host, port, code: `node ${peer} is not connected to this node` }))
      }),
    serve: (service) => {
      links.tunnels = service
    }
  }
}

const saidOnce = (say: (sentence: string) => void): ((sentence: string) => void) => {
  const saidMs = new Map<string, number>()
  return (sentence) => {
    const nowMs = monotonicMicros() / 1_000
    if (nowMs - (saidMs.get(sentence) ?? Number.NEGATIVE_INFINITY) < REPEATED_MS) return
    saidMs.delete(sentence)
    saidMs.set(sentence, nowMs)
    for (const [oldest] of saidMs) if (saidMs.size > SENTENCES_MAX) saidMs.delete(oldest)
    say(sentence)
  }
}

const make = (options: PeerLinksOptions) =>
  Effect.gen(function* () {
    const scope = yield* Effect.scope
    const run = Effect.runForkWith(yield* Effect.context<never>())
    const links = new PeerLinks(options, scope, (effect) => void run(effect))
    const warn = saidOnce((sentence) => void run(Effect.logWarning(printable(sentence))))
    const listening = yield* listen({ host: options.host, port: options.port })
    const call = yield* serveCalls({
      raft: (from, message) => links.handler.receive(from, "raft", message),
      control: (from, message) => links.handler.receive(from, "control", message),
      refused: (from, sentence) => warn(`Cannot decode a call from node ${from}: ${sentence}`)
    })
    listening.accept((socket) => {
      const connection: PeerAccepted = new PeerAccepted(socket, options, {
        refuses: (peer) => links.twinOf(peer),
        opened: (peer, kind) => {
          links.replace(peer.node, kind, connection)
          links.handler.introduced?.(peer)
          links.hurry(peer.node)
        },
        tunnel: (from, kind, handlers) => links.tunnels(from, kind, handlers),
        message: (from, kind, bytes, start, end) => {
          if (kind === "calls") call(from, bytes.slice(start, end))
          else decodeReplicaMessages(bytes, start, end, (message) => links.handler.receive(from, "replica", message))
        },
        drained: () => links.handler.drained(),
        closed: () => {
          links.accepted.delete(connection)
          if (connection.peer !== undefined && !connection.isTunnel) links.handler.disconnected(connection.peer.node)
        },
        warn
      })
      links.add(connection)
    }, warn)
    yield* supervise(
      { name: "idle peer sweep", part: "peers", waits: { time: "the next sweep" }, restart: "always" },
      Effect.forever(
        Effect.andThen(
          Effect.sleep(Duration.millis(SILENCE_MS)),
          Effect.sync(() => links.sweep())
        )
      )
    )
    yield* Effect.addFinalizer(() =>
      Effect.sync(() => {
        links.handler = DEAF
        listening.stopAccepting()
        for (const connection of links.accepted) connection.close()
      })
    )
    return Context.make(Peers, peersOf(links, listening.port)).pipe(
      Context.add(PeerTunnels, tunnelsOf(links, options, yield* Addresses))
    )
  })

const peersOf = (links: PeerLinks, port: number): Peers["Service"] => ({
  send: (to, lane, message, sent) => links.send(to, lane, message, sent),
  unsentBytes: (to) => links.reached.get(to)?.replicas.unsentBytes ?? 0,
  isConnected: (to) => {
    const peer = links.reached.get(to)
    return peer?.calls.open === true && peer.replicas.open
  },
  hasEnded: (to) => links.hasEnded(to),
  handle: (handler) => {
    links.handler = handler
    for (const { standing } of links.reached.values())
      if (standing.size === 2) handler.connected([...standing.values()][1]!)
  },
  reach: (peers) => links.reach(peers),
  belong: (clusterId) => links.belong(clusterId),
  greetAgain: (peer) => links.greetAgain(peer),
  port
})

export const layer = (options: PeerLinksOptions): Layer.Layer<Peers | PeerTunnels, ListenError> =>
  Layer.effectContext(make(options))
