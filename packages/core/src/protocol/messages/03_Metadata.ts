/**
 * Metadata: returns brokers, topics, partitions and their leaders.
 *
 * - In v0, an empty topic list means all topics. From v1, null means all and an empty list means none.
 * - v1: racks, controller and internal topics. v2: cluster id.
 * - v4: the client says whether missing topics may be created.
 * - v5: offline replicas. v7: leader epochs (KIP-320).
 * - v8: authorized operations (KIP-430). v11 drops the cluster's, which DescribeCluster provides (KIP-700).
 * - v9: flexible. v10: topic ids in the response, and from v12 in the request (KIP-516).
 * - v13: a top-level error code that sends clients back to their bootstrap servers (KIP-1102).
 */
import { readingApi } from "../codec/Api.ts"
import { array, bool, int16, int32, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"
import { toAny } from "../codec/Destination.ts"

export const MetadataRequest = message(
  "MetadataRequest",
  { versions: "0-13", flexible: "9+" },
  {
    topics: array(
      "0+",
      {
        topicId: uuid("10+", { ignorable: true }),
        name: string("0+", { nullable: "10+" })
      },
      { nullable: "1+" }
    ),
    allowAutoTopicCreation: bool("4+", { default: true }),
    includeClusterAuthorizedOperations: bool("8-10"),
    includeTopicAuthorizedOperations: bool("8+"),
    /** chronik-effect only: a topic that this request creates gets `retention.unfinished=keep`. */
    createsJobTopics: bool("9+", { tag: 30_000, ignorable: true }),
    /** chronik-effect only. */
    includeReplicaCounts: bool("9+", { tag: 30_001, ignorable: true })
  }
)
export type MetadataRequest = TypeOf<typeof MetadataRequest>

export const MetadataResponse = message(
  "MetadataResponse",
  { versions: "0-13", flexible: "9+" },
  {
    throttleTimeMs: int32("3+", { ignorable: true }),
    brokers: array("0+", {
      nodeId: int32("0+", { mapKey: true }),
      host: string("0+"),
      port: int32("0+"),
      rack: string("1+", { nullable: true, default: null, ignorable: true })
    }),
    clusterId: string("2+", { nullable: true, default: null, ignorable: true }),
    controllerId: int32("1+", { default: -1, ignorable: true }),
    topics: array("0+", {
      errorCode: int16("0+"),
      name: string("0+", { nullable: "12+", mapKey: true }),
      topicId: uuid("10+", { ignorable: true }),
      isInternal: bool("1+", { ignorable: true }),
      partitions: array("0+", {
        errorCode: int16("0+"),
        partitionIndex: int32("0+"),
        leaderId: int32("0+"),
        leaderEpoch: int32("7+", { default: -1, ignorable: true }),
        replicaNodes: array("0+", "int32"),
        isrNodes: array("0+", "int32"),
        offlineReplicas: array("5+", "int32", { ignorable: true })
      }),
      topicAuthorizedOperations: int32("8+", { default: -2147483648 }),
      /** chronik-effect only, with `createsJobTopics`: the topic has its own `retention.unfinished`, or `retention.ms=-1`. */
      hasJobRetention: bool("9+", { tag: 30_000, ignorable: true }),
      /** chronik-effect only, with `includeReplicaCounts`: the replicas of each partition once its reassignment ends. */
      replicaCounts: array("9+", "int16", { tag: 30_001, ignorable: true })
    }),
    clusterAuthorizedOperations: int32("8-10", { default: -2147483648 }),
    errorCode: int16("13+", { ignorable: true })
  }
)
export type MetadataResponse = TypeOf<typeof MetadataResponse>

export const MetadataApi = readingApi(3, "Metadata", MetadataRequest, MetadataResponse, { goesTo: toAny })
