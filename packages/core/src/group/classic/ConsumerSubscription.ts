/**
 * Reads the topics that a classic group of consumers is subscribed to from its members' metadata.
 *
 * The clients define this metadata (`ConsumerProtocolSubscription`: int16 version, array of topic names, …), and other
 * code treats it as opaque. Only the prefix that all versions share is read here. If the bytes do not parse, the
 * subscription is unknown; that is never an error.
 */
import type { ClassicGroup } from "./ClassicGroup.ts"
import { metadataFor } from "./Member.ts"

export const CONSUMER_PROTOCOL_TYPE = "consumer"
const utf8 = new TextDecoder("utf-8", { fatal: true })

/**
 * Returns the topics that any member subscribes to. Returns undefined if the group is not a group of consumers, or if a
 * member's metadata cannot be parsed.
 */
export const subscribedTopics = (group: ClassicGroup): ReadonlySet<string> | undefined => {
  if (group.protocolType !== CONSUMER_PROTOCOL_TYPE || group.protocolName === null) return undefined
  const topics = new Set<string>()
  for (const member of group.members.values()) {
    const own = topicsOf(metadataFor(member, group.protocolName))
    if (own === undefined) return undefined
    for (const topic of own) topics.add(topic)
  }
  return topics
}

export const topicsOf = (subscription: Uint8Array): ReadonlyArray<string> | undefined => {
  const view = new DataView(subscription.buffer, subscription.byteOffset, subscription.byteLength)
  if (view.byteLength < 6 || view.getInt16(0) < 0) return undefined
  const count = view.getInt32(2)
  const topics: Array<string> = []
  let pos = 6
  for (let i = 0; i < count; i++) {
    if (pos + 2 > view.byteLength) return undefined
    const length = view.getInt16(pos)
    pos += 2
    if (length < 0 || pos + length > view.byteLength) return undefined
    const topic = decodeText(subscription.subarray(pos, pos + length))
    if (topic === undefined) return undefined
    topics.push(topic)
    pos += length
  }
  return count < 0 ? undefined : topics
}

const decodeText = (bytes: Uint8Array): string | undefined => {
  try {
    return utf8.decode(bytes)
  } catch (error) {
    // Compare by name: under Jest, the decoder throws a TypeError from a different realm.
    if ((error as Error).name === "TypeError") return undefined
    throw error
  }
}
