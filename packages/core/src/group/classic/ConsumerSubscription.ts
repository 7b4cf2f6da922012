/**
 * Reads the topics that a classic group of consumers is subscribed to from its members' metadata.
 *
 * The clients define this metadata (`ConsumerProtocolSubscription`: int16 version, array of topic names, …), and other
 * code treats it as opaque. Only the prefix that all versions share is read here. If the bytes do not parse, the
 * subscription is unknown; that is never an error.
 */
import type { ClassicGroup } from "./ClassicGroup.ts"
import { metadataFor, sameBytes } from "./Member.ts"

export const CONSUMER_PROTOCOL_TYPE = "consumer"
const utf8 = new TextDecoder("utf-8", { fatal: true })

/**
 * Returns the topics that any member subscribes to. Returns undefined if the group is not a group of consumers, or if a
 * member's metadata cannot be parsed.
 */
export const subscribedTopics = (group: ClassicGroup): ReadonlySet<string> | undefined => {
  if (group.protocolType !== CONSUMER_PROTOCOL_TYPE || group.protocolName === null) return undefined
  const topics = new Set<string>()
  let last: Uint8Array | undefined
  for (const member of group.members.values()) {
    const list = listIn(metadataFor(member, group.protocolName))
    // Most members have the same list, and comparing it costs much less than decoding it.
    if (list !== undefined && last !== undefined && sameBytes(list, last)) continue
    last = list
    const own = namesIn(list)
    if (own === undefined) return undefined
    for (const topic of own) topics.add(topic)
  }
  return topics
}

export const topicsOf = (subscription: Uint8Array): ReadonlyArray<string> | undefined => namesIn(listIn(subscription))

/** Whether both name the same topics, in any order. Two that cannot be parsed count as the same. */
export const haveSameTopics = (first: Uint8Array, second: Uint8Array): boolean => {
  const [a, b] = [listIn(first), listIn(second)]
  if (a !== undefined && b !== undefined && sameBytes(a, b)) return true
  return topicsOf(first)?.toSorted().join() === topicsOf(second)?.toSorted().join()
}

/** Returns the bytes of the topic names, each with its int16 length. */
const listIn = (subscription: Uint8Array): Uint8Array | undefined => {
  const view = new DataView(subscription.buffer, subscription.byteOffset, subscription.byteLength)
  if (view.byteLength < 6 || view.getInt16(0) < 0) return undefined
  const count = view.getInt32(2)
  let pos = 6
  for (let i = 0; i < count; i++) {
    if (pos + 2 > view.byteLength) return undefined
    const length = view.getInt16(pos)
    pos += 2
    if (length < 0 || pos + length > view.byteLength) return undefined
    pos += length
  }
  return count < 0 ? undefined : subscription.subarray(6, pos)
}

const namesIn = (list: Uint8Array | undefined): ReadonlyArray<string> | undefined => {
  if (list === undefined) return undefined
  const topics: Array<string> = []
  for (let pos = 0; pos < list.length;) {
    const end = pos + 2 + (list[pos]! << 8) + list[pos + 1]!
    const topic = decodeText(list.subarray(pos + 2, end))
    if (topic === undefined) return undefined
    topics.push(topic)
    pos = end
  }
  return topics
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
