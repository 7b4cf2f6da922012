/**
 * DescribeCluster: returns the brokers, the controller and the cluster id (KIP-700).
 *
 * - v1: endpoint type, 1 for brokers or 2 for controllers (KIP-919). v2: optionally, fenced brokers (KIP-1073).
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int8, int16, int32, message, string, type TypeOf } from "../codec/Descriptor.ts"
import { toAny } from "../codec/Destination.ts"

export const DescribeClusterRequest = message(
  "DescribeClusterRequest",
  { versions: "0-2", flexible: "0+" },
  {
    includeClusterAuthorizedOperations: bool("0+"),
    endpointType: int8("1+", { default: 1 }),
    includeFencedBrokers: bool("2+"),
    /** chronik-effect only: one of `LISTS` in `security/FilteredLists.ts`. */
    list: string("0+", { tag: 30_000, ignorable: true }),
    /** chronik-effect only: asks for `adminPorts`. */
    includeAdminPorts: bool("0+", { tag: 30_001, ignorable: true })
  }
)
export type DescribeClusterRequest = TypeOf<typeof DescribeClusterRequest>

export const DescribeClusterResponse = message(
  "DescribeClusterResponse",
  { versions: "0-2", flexible: "0+" },
  {
    throttleTimeMs: int32("0+"),
    errorCode: int16("0+"),
    errorMessage: string("0+", { nullable: true, default: null }),
    endpointType: int8("1+", { default: 1 }),
    clusterId: string("0+"),
    controllerId: int32("0+", { default: -1 }),
    brokers: array("0+", {
      brokerId: int32("0+", { mapKey: true }),
      host: string("0+"),
      port: int32("0+"),
      rack: string("0+", { nullable: true, default: null }),
      isFenced: bool("2+")
    }),
    clusterAuthorizedOperations: int32("0+", { default: -2147483648 }),
    /** chronik-effect only: "filtered" if ACLs can hide a part of `list` from the client, or else "whole". */
    listVisibility: string("0+", { tag: 30_000, ignorable: true }),
    /** chronik-effect only: the responding node first, and fenced nodes last. The port is -1 if it is disabled. */
    adminPorts: array(
      "0+",
      { nodeId: int32("0+"), kafkaHost: string("0+"), host: string("0+"), port: int32("0+") },
      { tag: 30_001, ignorable: true }
    )
  }
)
export type DescribeClusterResponse = TypeOf<typeof DescribeClusterResponse>

export const DescribeClusterApi = readingApi(60, "DescribeCluster", DescribeClusterRequest, DescribeClusterResponse, {
  goesTo: toAny
})
