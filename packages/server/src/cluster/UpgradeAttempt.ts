/** One attempt to end an upgrade: surveys the members' releases, and proposes what `core/metadata/Upgrade` decides. */
import { newestOf } from "@chronik-effect/core/metadata/Formats.ts"
import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import {
  decideUpgrade,
  membersOf,
  type NodeRelease,
  type UpgradeStatus
} from "@chronik-effect/core/metadata/Upgrade.ts"
import type { Configuration } from "@chronik-effect/core/raft/Entry.ts"
import { Data, Effect, type Scope } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { Release } from "../config/Release.ts"
import { MetadataLog } from "../metadata/MetadataLog.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Observability } from "../observe/Observability.ts"
import { ClusterPeers, type PeerRpc } from "../peer/PeerRpc.ts"
import { NodeIdentity } from "../storage/directory/NodeIdentity.ts"

/** The limit for each of the three steps of an attempt: the read of the metadata, the survey and the commit. */
const STEP_TIMEOUT_MS = 3_000
export const DISK_FULL =
  'The disk of this node is full, so the data keeps its format. Free some space, and run "cluster finish-upgrade".'

/** An attempt has no known outcome, and can be repeated. */
export class UpgradeUnconfirmed extends Data.TaggedError("UpgradeUnconfirmed")<{ readonly message: string }> {}

export interface Attempt {
  /** The status that the survey found. */
  readonly status: UpgradeStatus
  /** Whether the cluster has then raised its format to the target. */
  readonly hasEnded: boolean
}

export interface Parts {
  readonly nodeId: number
  readonly own: () => NodeRelease
  readonly lacksSpace: () => boolean
  readonly log: MetadataLog["Service"]
  readonly metadata: MetadataStore["Service"]
  /** Undefined on a standalone node. */
  readonly peers: PeerRpc["Service"] | undefined
}

export const makeParts = Effect.fnUntraced(function* (): Effect.fn.Return<
  Parts,
  never,
  NodeConfig | NodeIdentity | MetadataLog | MetadataStore | ClusterPeers
> {
  const { nodeId, holdsUpgrade: hasSetting = false } = yield* NodeConfig
  const { directoryFormat, heldAt } = yield* NodeIdentity
  const { version, formats } = yield* Release
  const { format } = newestOf(formats)
  const { current, lacksSpace } = directoryFormat
  return {
    nodeId,
    own: () => ({ version, format, directoryFormat: current(), holdsUpgrade: hasSetting || heldAt === current() }),
    lacksSpace,
    log: yield* MetadataLog,
    metadata: yield* MetadataStore,
    peers: (yield* ClusterPeers)?.rpc
  }
})

/** Responds to the surveys of other nodes, until the scope closes. */
export const serveRelease = ({
  own,
  lacksSpace,
  peers
}: Parts): Effect.Effect<void, never, Scope.Scope | Observability> =>
  peers?.serve("DescribeRelease", () => Effect.sync(() => ({ ...own(), lacksSpace: lacksSpace() }))) ?? Effect.void

const releaseOf = ({ nodeId, own, peers }: Parts, node: number): Effect.Effect<NodeRelease | undefined> => {
  if (node === nodeId) return Effect.sync(own)
  if (peers === undefined) return Effect.undefined
  return peers.call(node, "DescribeRelease", {}).pipe(
    Effect.map(({ lacksSpace, ...release }) => (lacksSpace ? undefined : release)),
    Effect.catch(() => Effect.undefined),
    Effect.timeoutOrElse({ duration: STEP_TIMEOUT_MS, orElse: () => Effect.undefined })
  )
}

export const attempt = Effect.fnUntraced(function* (
  parts: Parts,
  isRequested: boolean
): Effect.fn.Return<Attempt, UpgradeUnconfirmed> {
  const configuration = (): Configuration => parts.log.quorum().configuration
  const { metadata } = parts
  const { shared } = metadata
  if (shared !== undefined && !(yield* shared.awaitCurrent(STEP_TIMEOUT_MS)))
    return yield* new UpgradeUnconfirmed({ message: 'This node cannot reach a controller. Check "cluster status".' })
  const image = metadata.image()
  const members = membersOf(image, configuration())
  const releases = yield* Effect.forEach(members, (node) => releaseOf(parts, node), { concurrency: "unbounded" })
  // A conversion stops at the previous release's format, so that it needs no node beyond that release.
  const formatMax = image.format < FORMAT_BASE ? FORMAT_BASE : Number.POSITIVE_INFINITY
  const capped = releases.map((release) => release && { ...release, format: Math.min(release.format, formatMax) })
  const survey = new Map(members.map((node, i) => [node, capped[i]]))
  const { status, command } = decideUpgrade({ image, configuration: configuration(), survey, isRequested })
  if (command === undefined) return { status, hasEnded: false }
  if (parts.lacksSpace()) return yield* new UpgradeUnconfirmed({ message: DISK_FULL })
  // A standalone node waits for its disk, because nothing would repeat the attempt.
  const result = yield* Effect.mapError(
    metadata.propose(command, shared === undefined ? Number.POSITIVE_INFINITY : STEP_TIMEOUT_MS),
    ({ message }) => new UpgradeUnconfirmed({ message })
  )
  if (result._tag === "Rejected") return yield* new UpgradeUnconfirmed({ message: result.message })
  return { status, hasEnded: true }
})
