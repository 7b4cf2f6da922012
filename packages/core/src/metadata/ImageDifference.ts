/**
 * Computes the delta between two metadata images. Subscribers need it when a snapshot from the leader replaces the
 * whole image. The two images share no objects that could be compared by identity, so an unchanged topic may be
 * reported as changed. A changed topic is never missed.
 */
import { HashMap } from "effect"
import type { Acl } from "../security/Acl.ts"
import type { MetadataDelta } from "./MetadataDelta.ts"
import type { MetadataImage, TopicImage } from "./MetadataImage.ts"

export const deltaBetween = (before: MetadataImage, after: MetadataImage): MetadataDelta => {
  const topicsDeleted: Array<TopicImage> = []
  const topicsCreated: Array<TopicImage> = []
  const partitionsAdded: Array<{ readonly topic: TopicImage; readonly from: number }> = []
  const partitionsChanged: Array<{ readonly topic: TopicImage; readonly partition: number }> = []
  const topicConfigsChanged: Array<TopicImage> = []
  for (const topic of before.topics()) if (after.topicById(topic.topicId) === undefined) topicsDeleted.push(topic)
  for (const topic of after.topics()) {
    const known = before.topicById(topic.topicId)
    if (known === undefined) {
      topicsCreated.push(topic)
      continue
    }
    const from = known.partitions.length
    for (let partition = 0; partition < from; partition++) partitionsChanged.push({ topic, partition })
    if (topic.partitions.length > from) partitionsAdded.push({ topic, from })
    topicConfigsChanged.push(topic)
  }
  return {
    topicsCreated,
    topicsDeleted,
    partitionsAdded,
    partitionsChanged,
    topicConfigsChanged,
    brokersChanged: true,
    brokerConfigsChanged: true,
    groupConfigsChanged: [...new Set([...groupsOf(before), ...groupsOf(after)])],
    clientQuotasChanged: true,
    aclsAdded: aclsOnlyIn(after, before),
    aclsRemoved: aclsOnlyIn(before, after)
  }
}

const groupsOf = (image: MetadataImage): ReadonlyArray<string> => Array.from(image.groupConfigs, ([group]) => group)

const aclsOnlyIn = (image: MetadataImage, other: MetadataImage): ReadonlyArray<Acl> =>
  [...HashMap.entries(image.acls)].filter(([key]) => !HashMap.has(other.acls, key)).map(([, acl]) => acl)
