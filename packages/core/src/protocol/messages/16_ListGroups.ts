/**
 * ListGroups: lists the groups that this broker coordinates.
 *
 * - v3: flexible. v4: filter by state (KIP-518). v5: filter by type (KIP-848).
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toChosenBroker } from "../codec/Destination.ts"

export const ListGroupsRequest = message(
  "ListGroupsRequest",
  { versions: "0-5", flexible: "3+" },
  {
    statesFilter: array("4+", "string"),
    typesFilter: array("5+", "string"),
    /** chronik-effect only: omits the groups that the client may not describe, even if it may describe the cluster. */
    onlyDescribable: bool("3+", { tag: 30_000, ignorable: true }),
    /** chronik-effect only: asks for `coverage`. */
    includeCoverage: bool("3+", { tag: 30_001, ignorable: true })
  }
)
export type ListGroupsRequest = TypeOf<typeof ListGroupsRequest>

export const ListGroupsResponse = message(
  "ListGroupsResponse",
  { versions: "0-5", flexible: "3+" },
  {
    throttleTimeMs: int32("1+", { ignorable: true }),
    errorCode: int16("0+"),
    groups: array("0+", {
      groupId: string("0+"),
      protocolType: string("0+"),
      groupState: string("4+", { ignorable: true }),
      groupType: string("5+", { ignorable: true })
    }),
    /** chronik-effect only: which coordinator partitions the list covers (`coordinator/Coverage.ts`). */
    coverage: array("3+", "int8", { tag: 30_001, ignorable: true })
  }
)
export type ListGroupsResponse = TypeOf<typeof ListGroupsResponse>

export const ListGroupsApi = readingApi(16, "ListGroups", ListGroupsRequest, ListGroupsResponse, {
  goesTo: toChosenBroker
})
