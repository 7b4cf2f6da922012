/**
 * ListGroups (key 16): lists the groups that this node coordinates, including empty and simple groups.
 *
 * Versions: v1 throttle time; v3 flexible; v4 filter by state, and the state in the response (KIP-518); v5 the same for
 * group types (KIP-848).
 *
 * Filters are case-insensitive. While the coordinator is loading any partition of `__consumer_offsets`, the whole
 * request fails with COORDINATOR_LOAD_IN_PROGRESS. If a partition cannot load because its only replica is damaged, the
 * response has KAFKA_STORAGE_ERROR and the groups of the other partitions.
 */
import {
  ListGroupsApi,
  type ListGroupsRequest,
  type ListGroupsResponse
} from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const handler: Handler<ListGroupsRequest, ListGroupsResponse> = {
    api: ListGroupsApi,
    handle: ({ statesFilter, typesFilter, includeCoverage }) =>
      Effect.map(groups.list(statesFilter, typesFilter), ({ errorCode, value = [], coverage = [] }) => ({
        throttleTimeMs: 0,
        errorCode,
        groups: value,
        coverage: includeCoverage ? coverage : []
      }))
  }
  return handler
})
