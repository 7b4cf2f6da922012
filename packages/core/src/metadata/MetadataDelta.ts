/**
 * The changes made by one applied command. Subscribers use it to start and stop partitions and to learn about new
 * leaders. Topics are given in their state after the change; deleted topics in their state before it.
 */
import type { Acl } from "../security/Acl.ts"
import type { TopicImage } from "./MetadataImage.ts"

export interface MetadataDelta {
  readonly topicsCreated: ReadonlyArray<TopicImage>
  /** The id of the command that created the topic, if it has one. */
  readonly creationId?: string | undefined
  readonly topicsDeleted: ReadonlyArray<TopicImage>
  /** `from` is the first new partition. */
  readonly partitionsAdded: ReadonlyArray<{ readonly topic: TopicImage; readonly from: number }>
  /** Partitions whose leader, epoch, replicas or in-sync set changed. */
  readonly partitionsChanged: ReadonlyArray<{ readonly topic: TopicImage; readonly partition: number }>
  readonly topicConfigsChanged: ReadonlyArray<TopicImage>
  readonly brokersChanged: boolean
  /**
   * Whether a per-broker or cluster-wide config changed, which may change the values that topics and groups inherit.
   */
  readonly brokerConfigsChanged: boolean
  /** The ids of the groups whose configs changed. The groups need not exist. */
  readonly groupConfigsChanged: ReadonlyArray<string>
  readonly clientQuotasChanged: boolean
  readonly aclsAdded: ReadonlyArray<Acl>
  readonly aclsRemoved: ReadonlyArray<Acl>
}

export const EMPTY_DELTA: MetadataDelta = {
  topicsCreated: [],
  topicsDeleted: [],
  partitionsAdded: [],
  partitionsChanged: [],
  topicConfigsChanged: [],
  brokersChanged: false,
  brokerConfigsChanged: false,
  groupConfigsChanged: [],
  clientQuotasChanged: false,
  aclsAdded: [],
  aclsRemoved: []
}
