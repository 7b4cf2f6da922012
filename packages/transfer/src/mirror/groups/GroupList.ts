/** Lists a cluster's groups with their offsets, and checks that the source's list is complete. */

import {
  askCoordinators,
  type CommittedOffset,
  type GroupListing,
  groupOffsetsAt,
  STABLE_FROM
} from "@chronik-effect/client/admin/GroupAdmin.ts"
import { isKnownToLack } from "@chronik-effect/client/admin/Permitted.ts"
import { quietly, tellsPermissions, topicUnlessHidden } from "@chronik-effect/client/admin/QuietCalls.ts"
import { shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { type Visibility, visibilityOf } from "@chronik-effect/client/admin/Visibility.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered, isLacked, isRefusal, NOT_OFFERED } from "@chronik-effect/client/connection/Refusal.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { onGroup } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import type { MirrorReason } from "../state/MirrorReason.ts"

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

const listIfOffered = (connection: Connection): Effect.Effect<ReadonlyArray<ListedGroup> | undefined, ClientError> =>
  Effect.flatMap(connection.request(ListGroupsApi, {}), ({ errorCode, groups }) =>
    errorCode === ErrorCode.NONE
      ? Effect.succeed(groups.map((group) => ({ ...group, connection })))
      : brokerError(errorCode, `Listing the groups of ${connection.address}`)
  ).pipe(Effect.catchIf(isLacked, () => Effect.undefined))

/** The list is empty if the broker lacks the API. `listCompletely` reports that. */
export const listAt = (connection: Connection): Effect.Effect<ReadonlyArray<ListedGroup>, ClientError> =>
  Effect.map(listIfOffered(connection), (groups) => groups ?? [])

export const listAtTarget = (target: KafkaClient): Effect.Effect<ReadonlyArray<ListedGroup>, ClientError> =>
  Effect.map(askCoordinators(target), (parts) =>
    parts.flatMap(({ connection, groups }) => groups.map((group) => ({ ...group, connection })))
  )

/** Saves the request for the coordinator, unless the group has moved. */
export const atGroup = <A>(
  client: KafkaClient,
  { groupId, connection }: ListedGroup,
  call: (connection: Connection) => Effect.Effect<A, ClientError>
): Effect.Effect<A, ClientError> =>
  connection === undefined
    ? client.at(toGroup(groupId), call)
    : Effect.catchIf(
        call(connection),
        ({ retriable }) => retriable,
        () => client.at(toGroup(groupId), call)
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
      // With Describe on the cluster, a list also has the groups that the user may not describe.
      const mayBeDenied = group.connection !== undefined && tellsPermissions(group.connection)
      return (mayBeDenied ? quietly(client, onGroup("DESCRIBE", group.groupId), read) : read).pipe(
        Effect.map((offsets): Group => ({ ...group, offsets })),
        Effect.catchIf(isRefusal, ({ message }) => Effect.succeed({ ...group, offsets: [], error: message }))
      )
    },
    PIPELINED
  )

export interface GroupList {
  readonly groups: ReadonlyArray<ListedGroup>
  /** Why it may be incomplete. */
  readonly doubts: ReadonlyArray<MirrorReason>
  /** Why it is incomplete. */
  readonly gap?: ClientError | undefined
}

/**
 * ListGroups silently omits a partition of `__consumer_offsets` that has no coordinator. Each broker therefore also
 * describes one unused id per partition, before and after it lists its groups.
 */
export const listChecked = Effect.fnUntraced(function* (source: KafkaClient): Effect.fn.Return<GroupList, ClientError> {
  const topic = yield* topicUnlessHidden(source, "__consumer_offsets")
  const partitions = topic?.partitions ?? []
  // These ids have consecutive hash codes.
  const ids = Array.from(
    { length: partitions.length || DEFAULT_OFFSETS_PARTITIONS },
    (_, i) => `mirror-probe-${String.fromCharCode(65 + Math.floor(i / 31), 65 + (i % 31))}`
  )
  const skipsProbe = yield* isKnownToLack(source, onGroup("DESCRIBE", ids[0]!))
  let isDenied = skipsProbe
  let hidesMembers = false
  const probe = (connection: Connection): Effect.Effect<ReadonlyArray<string>, ClientError> =>
    skipsProbe
      ? Effect.succeed(ids)
      : Effect.map(ifOffered(connection.request(DescribeGroupsApi, { groups: ids })), (response) => {
          const groups = response?.groups ?? []
          if (groups.every(({ errorCode }) => NOT_OFFERED.has(errorCode))) {
            hidesMembers = true
            return ids
          }
          isDenied ||= groups.some(({ errorCode }) => errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED)
          return groups.filter(({ errorCode }) => !NO_COORDINATOR.has(errorCode)).map(({ groupId }) => groupId)
        })
  const { results, failures } = yield* source.atResponding((at) =>
    Effect.all([probe(at), listIfOffered(at), probe(at)])
  )
  const served = new Set(results.flatMap(([before, , after]) => before.filter((id) => after.includes(id))))
  // The topic does not exist until the first group does.
  const exists = partitions.length > 0 || served.size > 0
  const isHidden = topic === undefined
  const isDown = (exists && served.size < ids.length) || partitions.some(({ leaderId }) => leaderId < 0)
  const reason = "a group coordinator is down or loading. Try again when the source is healthy."
  // A broker that does not respond is harmless only if it is known to coordinate no group.
  const mayLackGroups =
    isDenied || hidesMembers || results.length === 0 || (partitions.length === 0 && (exists || isHidden))
  const gap = isDown
    ? brokerError(ErrorCode.COORDINATOR_NOT_AVAILABLE, "Listing the source's groups", reason)
    : failures.find(() => mayLackGroups)?.error
  const doubts: Array<MirrorReason> = []
  if (isHidden && (isDenied || !exists)) doubts.push({ _tag: "coordinators-unchecked" })
  if (hidesMembers) doubts.push({ _tag: "groups-not-described" })
  if (results.some(([, groups]) => groups === undefined)) doubts.push({ _tag: "source-lists-no-groups" })
  else doubts.push(...DOUBTS[yield* visibilityOf(source, "group-ids")])
  if (Number((yield* source.any).versionOf(OffsetFetchApi)) < STABLE_FROM)
    doubts.push({ _tag: "pending-offsets-unknown" })
  return { groups: results.flatMap(([, groups]) => groups ?? []), doubts, gap }
})

/** Lists all groups, or fails. */
export const listCompletely = (source: KafkaClient): Effect.Effect<GroupList, ClientError> =>
  source.retry(() => Effect.tap(listChecked(source), ({ gap }) => (gap ? Effect.fail(gap) : Effect.void)))

const NO_COORDINATOR: ReadonlySet<number> = new Set([
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
])

const DOUBTS: Readonly<Record<Visibility, ReadonlyArray<MirrorReason>>> = {
  whole: [],
  filtered: [{ _tag: "groups-hidden" }],
  unknown: [{ _tag: "groups-maybe-hidden" }]
}
