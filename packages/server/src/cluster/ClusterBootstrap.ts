/**
 * Cluster bootstrap: determines, once, which cluster this node belongs to. The node reads the cluster id from its disk,
 * creates a cluster with the configured voters, or joins an existing cluster (`core/raft/Bootstrap` decides).
 *
 * The layer completes when the cluster is known. A new node waits for the voters that have not responded yet, and logs
 * which ones they are. Nodes create a cluster together only if they all have the same voter list. A node with a
 * different list waits until there is a cluster to join. A node with `--join-only` presents an empty list, so it
 * creates no cluster, and no other node creates one with it.
 */

import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { makeUuid, uuidToBytes } from "@chronik-effect/core/base/Uuid.ts"
import { incarnationOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import { type BootstrapResponse, decideBootstrap } from "@chronik-effect/core/raft/Bootstrap.ts"
import { type Configuration, EMPTY_CONFIGURATION, type Member } from "@chronik-effect/core/raft/Entry.ts"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import { Context, Data, Deferred, Effect, Exit, Layer, Queue, Random } from "effect"
import { ClusterTiming } from "../actor/ClusterTiming.ts"
import type { Disk, DiskError } from "../io/disk/Disk.ts"
import { PeerSwitch } from "../peer/PeerSwitch.ts"
import { type PeerIdentity, Peers } from "../peer/Peers.ts"
import { clusterIdConflict, NodeFileRejected } from "../storage/directory/NodeFile.ts"
import { NodeIdentity } from "../storage/directory/NodeIdentity.ts"
import type { Wal } from "../storage/wal/Wal.ts"
import {
  type ClusterFileRejected,
  holdsMetadata,
  isSalvaged,
  type NodeRejected,
  type NodeRemoved,
  readClusterFile,
  writeClusterFile
} from "./ClusterFile.ts"

/** The identity that this node presents to its peers. Fields are filled in as they become known. */
export class SelfIdentity extends Context.Service<
  SelfIdentity,
  { current: PeerIdentity; readonly incarnation: number }
>()("chronik/SelfIdentity") {
  /**
   * `voters` are the configured node ids. If `clusterId` is configured, the handshake rejects nodes with a different
   * cluster id.
   */
  static readonly layer = (
    voters: ReadonlyArray<number>,
    clusterId?: string,
    joinsOnly: boolean = false
  ): Layer.Layer<SelfIdentity, never, NodeIdentity> =>
    Layer.effect(
      SelfIdentity,
      Effect.gen(function* () {
        const { nodeId: node, directoryId, incarnation: starts } = yield* NodeIdentity
        const incarnation = incarnationOf(starts, new Prng(yield* Random.nextIntBetween(0, 2 ** 32 - 1)))
        const founders = joinsOnly ? [] : voters.includes(node) ? voters : undefined
        const current = { node, directoryId, incarnation, clusterId: clusterId ?? null, holdsMetadata: false, founders }
        return { incarnation, current }
      })
    )
}

export class ClusterBootstrap extends Context.Service<
  ClusterBootstrap,
  {
    readonly self: Member
    readonly clusterId: string
    /** The initial configuration of the metadata log. Empty if only the log itself defines the voters. */
    readonly bootstrap: Configuration
  }
>()("chronik/ClusterBootstrap") {
  /** `voters` are the configured node ids. */
  static readonly layer = (options: {
    readonly directory: string
    readonly voters: ReadonlyArray<number>
    readonly joinsOnly?: boolean | undefined
  }): Layer.Layer<
    ClusterBootstrap,
    ClusterFileRejected | NodeRejected | NodeRemoved | ExistingClusterFound | NodeFileRejected | DiskError,
    NodeIdentity | SelfIdentity | PeerSwitch | Peers | Wal | Disk
  > => Layer.effect(ClusterBootstrap, make(options))
}

/**
 * The error for a node that would have created a second cluster. It has an empty data directory and no configured
 * peers, but an existing cluster expects one of its members at this node's address.
 */
export class ExistingClusterFound extends Data.TaggedError("NodeMissed")<{
  readonly node: number
  readonly by: number
}> {
  override get message() {
    return (
      `Node ${this.by} of a running cluster expects node ${this.node} at this address, but with an empty data ` +
      `directory this node would create a second cluster. Check --data-dir and that the volume is mounted. ` +
      `To join with the empty directory, add ${flagText({ "--peer": `${this.by}@HOST:PORT` })}. To create a ` +
      "new cluster, stop the old cluster's nodes first."
    )
  }
}

const LOG_DELAY_MS = 2_000

/**
 * Derives the cluster id from the voters' directory ids, so that every founder (a node that creates the cluster)
 * computes the same id.
 */
const clusterIdOf = (voters: ReadonlyArray<Member>): string => {
  const mixed = new Uint8Array(16)
  const one = new Uint8Array(16)
  for (const { directoryId } of voters) {
    uuidToBytes(directoryId, one, 0)
    for (let i = 0; i < 16; i++) mixed[i] = mixed[i]! ^ one[i]!
  }
  return makeUuid(mixed)
}

const make = Effect.fnUntraced(function* (options: {
  readonly directory: string
  readonly voters: ReadonlyArray<number>
  readonly joinsOnly?: boolean | undefined
}) {
  const identity = yield* NodeIdentity
  const own = yield* SelfIdentity
  const links = yield* Peers
  const self: Member = { node: identity.nodeId, directoryId: identity.directoryId }
  const file = yield* readClusterFile(options.directory, identity.nodeId)
  const configured = own.current.clusterId ?? undefined
  const adoptCluster = (clusterId: string, voters: ReadonlyArray<Member>) => {
    const reason = clusterIdConflict(clusterId, configured)
    if (reason !== undefined) return Effect.fail(new NodeFileRejected({ path: options.directory, reason }))
    own.current = { ...own.current, clusterId, holdsMetadata: true, founders: undefined }
    links.setClusterId(clusterId)
    return Effect.succeed(ClusterBootstrap.of({ self, clusterId, bootstrap: { voters, learners: [] } }))
  }
  // A directory that has replaced a damaged one has a new id, so the node no longer counts as a founder.
  const isFounder = file?.voters.some(({ directoryId }) => directoryId === self.directoryId)
  if (file !== undefined) return yield* adoptCluster(file.clusterId, isFounder ? file.voters : [])
  // The node has run alone until now. It becomes the first member of a cluster that other nodes may join.
  if (!identity.fresh && (yield* holdsMetadata)) return yield* adoptCluster(identity.clusterId, [self])
  if (options.voters.every((node) => node === self.node)) {
    yield* failIfClusterExists(self.node)
    if (!identity.fresh && (yield* isSalvaged(options.directory)))
      return yield* adoptCluster(identity.clusterId, [self])
  }
  // A node that is not among the voters can only join.
  const voters = options.voters.filter((node) => !options.joinsOnly || node !== self.node)
  const found = yield* findOrCreateCluster(self, voters, configured, options.joinsOnly)
  yield* writeClusterFile(options.directory, found)
  return yield* adoptCluster(found.clusterId, found.voters)
})

/**
 * Fails if a member of an existing cluster connects. A node that started alone and was later joined by other nodes has
 * no configured peers. If it loses its disk, only the connections from those nodes reveal that the cluster exists.
 */
const failIfClusterExists = Effect.fnUntraced(function* (node: number) {
  const peers = yield* PeerSwitch
  const clusterFound = yield* Deferred.make<never, ExistingClusterFound>()
  const check = ({ node: by, holdsMetadata: holds }: PeerIdentity): void => {
    if (holds) Deferred.doneUnsafe(clusterFound, Exit.fail(new ExistingClusterFound({ node, by })))
  }
  yield* peers.subscribe("introduced", { tell: ({ peer }) => check(peer) })
  for (const peer of peers.senders.values()) check(peer)
  yield* Effect.timeoutOption(Deferred.await(clusterFound), (yield* ClusterTiming).listenMs)
}, Effect.scoped)

/**
 * Queries the peers until this node can create or join a cluster. Creating a cluster needs a response from every voter,
 * not just from a majority (rule 18).
 */
const findOrCreateCluster = Effect.fnUntraced(function* (
  self: Member,
  configuredVoters: ReadonlyArray<number>,
  ownId?: string,
  joinsOnly: boolean = false
) {
  const peers = yield* PeerSwitch
  const links = yield* Peers
  const greetings = yield* Queue.sliding<void>(1)
  yield* peers.subscribe("connected", { tell: () => void Queue.offerUnsafe(greetings, undefined) })
  let logged = ""
  while (true) {
    const identities = [...peers.identities.values()]
    const mismatched = identities.filter((peer) =>
      joinsOnly ? !peer.holdsMetadata : hasOtherVoters(peer, configuredVoters)
    )
    const responses = new Map(
      identities.filter((peer) => !mismatched.includes(peer)).map((peer) => [peer.node, responseOf(peer)])
    )
    const decision = decideBootstrap({ self, empty: true, configuredVoters, answers: responses, explicit: false })
    if (decision._tag === "Bootstrap") {
      const { voters } = decision.configuration
      // A cluster id that is configured on one founder applies to all of them.
      const peerClusterId = identities.find(
        (peer) => configuredVoters.includes(peer.node) && peer.clusterId !== null
      )?.clusterId
      return { clusterId: ownId ?? peerClusterId ?? clusterIdOf(voters), voters }
    }
    if (decision._tag === "Join") {
      const clusterId = peers.identities.get(decision.node)?.clusterId
      if (clusterId != null) return { clusterId, voters: EMPTY_CONFIGURATION.voters }
    }
    const missing = decision._tag === "Wait" ? decision.missing : []
    const message = joinsOnly ? WAITING_TO_JOIN : waitingMessage(missing, mismatched[0])
    const waited = yield* Effect.timeoutOption(Queue.take(greetings), LOG_DELAY_MS)
    if (waited._tag === "Some") continue
    for (const { node } of mismatched) links.reconnect(node)
    if (message !== logged) yield* Effect.logInfo(message)
    logged = message
  }
}, Effect.scoped)

/**
 * Whether the peer has an empty data directory too, but a different voter list. The two nodes would then create
 * separate clusters.
 */
const hasOtherVoters = ({ founders }: PeerIdentity, voters: ReadonlyArray<number>): boolean =>
  founders !== undefined &&
  !(founders.every((node) => voters.includes(node)) && voters.every((node) => founders.includes(node)))

const WAITING_TO_JOIN =
  "The data directory is empty, so this node waits for a member of an existing cluster. Check --data-dir and that " +
  "the volume is mounted. To create a new cluster, remove --join-only."

const waitingMessage = (missing: ReadonlyArray<number>, mismatched: PeerIdentity | undefined): string => {
  if (mismatched?.founders?.length === 0) {
    return `Node ${mismatched.node} has --join-only, so no new cluster starts. Check --data-dir and that the volumes are mounted.`
  }
  if (mismatched !== undefined) {
    return (
      `Node ${mismatched.node} is creating a cluster of nodes ${mismatched.founders?.join(", ")}, and this node is waiting ` +
      "to join it. To create a cluster together, nodes need the same --peer list."
    )
  }
  return missing.length === 0
    ? "Waiting to be added to a cluster."
    : `A new cluster starts when all of its nodes have responded. Still waiting for: ${missing.join(", ")}.`
}

const responseOf = ({ directoryId, holdsMetadata: holds }: PeerIdentity): BootstrapResponse => ({
  _tag: holds ? "Holds" : "Empty",
  directoryId
})
