/**
 * A job's id is a UUID in a header that every copy keeps. A job without that header has the id of its first place.
 *
 * Programs forward headers to new jobs, and a handler would skip such a job as a duplicate. So an id ends in two checksums
 * of the payload, one with the topic and one with the timestamp, and the header counts only if one of them matches. A
 * delay changes the timestamp, and a restore can change the topic.
 *
 * A sender can choose the id that programs see. Several jobs can share it, so such a job has its UUID too. The chosen id
 * is in a second header, which starts with that UUID, and counts only beside it.
 */
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { type Content, type History, header, headerText } from "./JobHeaders.ts"

export const ID_HEADER = "__queue.id"
export const CHOSEN_ID_HEADER = "__queue.chosen.id"
const PREFIX_LENGTH = 24
const SEAL_LENGTH = 6

/** Returns whether a text is the partition and the offset of a dead letter, which no job may have as its id. */
export const isPlace = (text: string): boolean => /^\d+:\d+$/.test(text)

export const isJobId = (text: string): boolean => /^[\da-f-]{36}$/.test(text)

/** Where a job was first stored. */
export type Place = Pick<History, "topic" | "partition" | "offset" | "timestamp">

const hex = (bits: number, digits: number): string => (bits % 16 ** digits).toString(16).padStart(digits, "0")

const checksumOf = ({ value }: Content): number => (value === null ? 0 : crc32c(value, 0, value.length))

/** FNV-1a. */
function hashOf(text: string, seed: number): number {
  let hash = seed ^ 0x811c_9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x0100_0193)
  return hash >>> 0
}

const sealOf = (what: string | number, checksum: number): string => hex(hashOf(`${what}`, checksum) >>> 8, SEAL_LENGTH)

/** Turns a random UUID into the id of a job. */
export function newJobId(uuid: string, topic: string, timestamp: number, content: Content): string {
  const checksum = checksumOf(content)
  return uuid.slice(0, PREFIX_LENGTH) + sealOf(topic, checksum) + sealOf(timestamp, checksum)
}

export function storedIdOf({ topic, timestamp }: Place, content: Content): string | undefined {
  const id = headerText(content.headers, ID_HEADER)
  if (id?.length !== PREFIX_LENGTH + 2 * SEAL_LENGTH) return undefined
  const checksum = checksumOf(content)
  const isOwn = id.startsWith(sealOf(topic, checksum), PREFIX_LENGTH) || id.endsWith(sealOf(timestamp, checksum))
  return isOwn ? id : undefined
}

function uuidOf({ topic, partition, offset, timestamp }: Place): string {
  const rest = hex(hashOf(`${topic} ${partition} ${offset} ${timestamp}`, 0), 8) + hex(partition, 2)
  return `${hex(offset, 8)}-${rest.slice(0, 4)}-8${rest.slice(4, 7)}-8${rest.slice(7)}-`
}

export const jobIdOf = (place: Place, content: Content): string =>
  storedIdOf(place, content) ?? newJobId(uuidOf(place), place.topic, place.timestamp, content)

/** Returns the id that programs see for the job with this UUID. */
export function shownIdOf(uuid: string, { headers }: Content): string {
  const chosen = headerText(headers, CHOSEN_ID_HEADER)
  return chosen?.startsWith(`${uuid} `) ? chosen.slice(uuid.length + 1) : uuid
}

export const withJobId = ({ key, value, headers }: Content, uuid: string, chosen?: string): Content => ({
  key,
  value,
  headers: [
    ...headers,
    header(ID_HEADER, uuid),
    ...(chosen === undefined ? [] : [header(CHOSEN_ID_HEADER, `${uuid} ${chosen}`)])
  ]
})

/** Gives a delayed job of `topic` the id of its place in the wait topic, unless it has an id. */
export const identified = (topic: string, waitsAt: Place, content: Content): Content =>
  storedIdOf({ ...waitsAt, topic }, content) === undefined
    ? withJobId(content, newJobId(uuidOf(waitsAt), topic, waitsAt.timestamp, content))
    : content
