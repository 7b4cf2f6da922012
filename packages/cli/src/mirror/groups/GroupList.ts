/** Lists a cluster's groups with their offsets, and checks that the source's list is complete. */

import { brokerError, type ClientError } from "@chronik-effect/client/ClientError.ts"
import type { Connection } from "@chronik-effect/client/Connection.ts"
import { type CommittedOffset, type GroupListing, groupOffsetsAt } from "@chronik-effect/client/GroupAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { shareOffsets } from "@chronik-effect/client/ShareGroupAdmin.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { isRefusal } from "../Refusal.ts"

export interface ListedGroup extends GroupListing {
  /** The broker that listed the group, which is normally its coordinator. */
  readonly connection?: Connection
}

export interface Group extends ListedGroup {
  readonly offsets: ReadonlyArray<CommittedOffset & { readonly lag?: number | undefined }>
  /** Why the offsets cannot be read. */
  readonly error?: string
}

/** Requests for different groups do not wait for each other's responses. */
export const PIPELINED = { concurrency: 64 } as const
const DEFAULT_OFFSETS_PARTITIONS = 50

export const isShare = ({ protocolType }: GroupListing): boolean => protocolType === "share"

export const listAt = (connection: Connection): Effect.Effect<ReadonlyArray<ListedGroup>, ClientError> =>
  Effect.flatMap(connection.request(ListGroupsApi, {}), ({ errorCode, groups }) =>
    errorCode === ErrorCode.NONE
      ? Effect.succeed(groups.map((group) => ({ ...group, connection })))
      : brokerError(errorCode, `Listing the groups of ${connection.address}`)
  )

/** Saves the request for the coordinator, unless the group has moved. */
export const atGroup = <A>(
  client: KafkaClient,
  { groupId, connection }: ListedGroup,
  call: (connection: Connection) => Effect.Effect<A, ClientError>
): Effect.Effect<A, ClientError> =>
  connection === undefined
    ? client.atCoordinator(groupId, call)
    : Effect.catchIf(
        call(connection),
        ({ retriable }) => retriable,
        () => client.atCoordinator(groupId, call)
      )

export const withOffsets = (
  client: KafkaClient,
  groups: ReadonlyArray<ListedGroup>,
  wantsStable = false
): Effect.Effect<ReadonlyArray<Group>, ClientError> =>
  Effect.forEach(
    new Map(groups.map((group) => [group.groupId, group])).values(),
    (group) => {
      const read: Effect.Effect<Group["offsets"], ClientError> = isShare(group)
        ? Effect.map(shareOffsets(client, group.groupId), (all) => all.map((one) => ({ ...one, metadata: "" })))
        : atGroup(client, group, (connection) => groupOffsetsAt(connection, group.groupId, wantsStable))
      return read.pipe(
        Effect.map((offsets): Group => ({ ...group, offsets })),
        Effect.catchIf(isRefusal, ({ message }) => Effect.succeed({ ...group, offsets: [], error: message }))
      )
    },
    PIPELINED
  )

/**
 * Lists all groups, or fails. ListGroups silently omits a partition of `__consumer_offsets` that has no coordinator. Each
 * broker therefore also describes one unused id per partition, before and after it lists its groups.
 */
export const listCompletely = Effect.fnUntraced(
  function* (
    source: KafkaClient
  ): Effect.fn.Return<{ groups: ReadonlyArray<ListedGroup>; doubts: ReadonlyArray<string> }, ClientError> {
    const [topic] = (yield* source.metadata(["__consumer_offsets"])).topics
    const partitions = topic?.partitions ?? []
    // These ids have consecutive hash codes.
    const ids = Array.from(
      { length: partitions.length || DEFAULT_OFFSETS_PARTITIONS },
      (_, i) => `mirror-probe-${String.fromCharCode(65 + Math.floor(i / 31), 65 + (i % 31))}`
    )
    let isDenied = false
    const probe = (connection: Connection): Effect.Effect<ReadonlyArray<string>, ClientError> =>
      Effect.map(connection.request(DescribeGroupsApi, { groups: ids }), ({ groups }) => {
        isDenied ||= groups.some(({ errorCode }) => errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED)
        return groups.filter(({ errorCode }) => !NO_COORDINATOR.has(errorCode)).map(({ groupId }) => groupId)
      })
    const lists = yield* source.atEach((at) => Effect.all([probe(at), listAt(at), probe(at)]))
    const served = new Set(lists.flatMap(([before, , after]) => before.filter((id) => after.includes(id))))
    // The topic does not exist until the first group does.
    const exists = partitions.length > 0 || served.size > 0
    if ((exists && served.size < ids.length) || partitions.some(({ leaderId }) => leaderId < 0)) {
      const reason = "a group coordinator is down or loading. Try again when the source is healthy."
      return yield* brokerError(ErrorCode.COORDINATOR_NOT_AVAILABLE, "Listing the source's groups", reason)
    }
    const doubts: Array<string> = []
    if (topic?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED && (isDenied || !exists)) doubts.push(UNCHECKED)
    if (!(yield* source.atAny(mayDescribeCluster))) doubts.push(HIDDEN)
    return { groups: lists.flatMap(([, groups]) => groups), doubts }
  },
  (attempt, source) => source.retry(() => attempt)
)

const NO_COORDINATOR: ReadonlySet<number> = new Set([
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
])
const UNCHECKED =
  "If a group coordinator of the source is down, its groups are left out. To detect that, allow the source's user " +
  "Describe on the topic __consumer_offsets."
const HIDDEN =
  "The source lists only the groups that its user may describe. Any others are neither copied nor checked. To list " +
  "them all, allow that user Describe on the cluster."

const mayDescribeCluster = (connection: Connection): Effect.Effect<boolean, ClientError> =>
  typeof connection.versionOf(DescribeClusterApi) === "number"
    ? Effect.map(
        connection.request(DescribeClusterApi, { includeClusterAuthorizedOperations: true }),
        ({ clusterAuthorizedOperations }) => (clusterAuthorizedOperations & (1 << Operation.DESCRIBE)) !== 0
      )
    : Effect.succeed(false)
