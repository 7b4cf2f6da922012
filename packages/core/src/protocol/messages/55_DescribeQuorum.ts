/**
 * DescribeQuorum: returns the leader and replicas of the metadata log, with each replica's progress (KIP-595).
 *
 * - v1: each replica's last fetch time and last caught-up time (KIP-836).
 * - v2: directory ids, error messages and addresses (KIP-853).
 */
import { readingApi } from "../codec/Api.ts"
import { array, int16, int32, int64, message, string, type TypeOf, uint16, uuid } from "../codec/Descriptor.ts"
import { toAny } from "../codec/Destination.ts"

export const DescribeQuorumRequest = message(
  "DescribeQuorumRequest",
  { versions: "0-2", flexible: "0+" },
  {
    topics: array("0+", {
      topicName: string("0+"),
      partitions: array("0+", {
        partitionIndex: int32("0+")
      })
    })
  }
)
export type DescribeQuorumRequest = TypeOf<typeof DescribeQuorumRequest>

const replicaState = {
  replicaId: int32("0+"),
  replicaDirectoryId: uuid("2+"),
  logEndOffset: int64("0+"),
  lastFetchTimestamp: int64("1+", { default: -1, ignorable: true }),
  lastCaughtUpTimestamp: int64("1+", { default: -1, ignorable: true })
}

export const DescribeQuorumResponse = message(
  "DescribeQuorumResponse",
  { versions: "0-2", flexible: "0+" },
  {
    errorCode: int16("0+"),
    errorMessage: string("2+", { nullable: true, ignorable: true }),
    topics: array("0+", {
      topicName: string("0+"),
      partitions: array("0+", {
        partitionIndex: int32("0+"),
        errorCode: int16("0+"),
        errorMessage: string("2+", { nullable: true, ignorable: true }),
        leaderId: int32("0+"),
        leaderEpoch: int32("0+"),
        highWatermark: int64("0+"),
        currentVoters: array("0+", replicaState),
        observers: array("0+", replicaState)
      })
    }),
    nodes: array("2+", {
      nodeId: int32("2+", { mapKey: true }),
      listeners: array("2+", {
        name: string("2+", { mapKey: true }),
        host: string("2+"),
        port: uint16("2+")
      })
    })
  }
)
export type DescribeQuorumResponse = TypeOf<typeof DescribeQuorumResponse>

export const DescribeQuorumApi = readingApi(55, "DescribeQuorum", DescribeQuorumRequest, DescribeQuorumResponse, {
  goesTo: toAny
})
