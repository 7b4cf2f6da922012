/**
 * Encodes and decodes the keys and values of coordinator records. Each starts with a 16-bit type or version.
 *
 * ```text
 * key    type int16, fields     (the type selects the schema, which has only one version)
 * value  version int16, fields
 * ```
 * The value layout is also used by control records, and by the subscriptions and assignments that members of a classic
 * consumer group send as opaque bytes. The encoders return small, newly allocated arrays that the caller owns.
 */
import { assert } from "../../base/Assert.ts"
import { includes, type Message, type Partially } from "../codec/Descriptor.ts"
import { codecOf } from "../codec/Message.ts"
import { ProtocolError } from "../codec/ProtocolError.ts"
import { Reader } from "../codec/Reader.ts"
import { Writer } from "../codec/Writer.ts"

const writer = new Writer(4096)

const encodeWithPrefix = <A>(int16: number, message: Message<A>, version: number, value: Partially<A>): Uint8Array => {
  writer.reset()
  writer.int16(int16)
  codecOf(message, version).encode(writer, value)
  return writer.finishBytes().slice()
}

/** Encodes a record key: its type, then its fields in version 0. */
export const encodeKey = <A>(type: number, message: Message<A>, value: Partially<A>): Uint8Array =>
  encodeWithPrefix(type, message, 0, value)

/** Reads a key's type, which tells the caller which schema to pass to `decodeKey`. */
export const keyType = (bytes: Uint8Array): number => new Reader(bytes).int16()

export const decodeKey = <A>(message: Message<A>, bytes: Uint8Array): A => {
  const reader = new Reader(bytes)
  reader.int16()
  return codecOf(message, 0).decode(reader)
}

/** Encodes a record value: its version, then its fields in that version. */
export const encodeVersioned = <A>(message: Message<A>, version: number, value: Partially<A>): Uint8Array => {
  assert(includes(message.versions, version), `${message.name} has no version ${version}`)
  return encodeWithPrefix(version, message, version, value)
}

/** Decodes a record value. Throws `ProtocolError` for an unknown version. */
export const decodeVersioned = <A>(message: Message<A>, bytes: Uint8Array): A => {
  const reader = new Reader(bytes)
  const version = reader.int16()
  if (!includes(message.versions, version)) throw new ProtocolError(`${message.name} has no version ${version}`)
  return codecOf(message, version).decode(reader)
}

/** Decodes data whose newer versions only append fields. An unknown newer version is read as the latest known one. */
export const decodeVersionedLenient = <A>(message: Message<A>, bytes: Uint8Array): A => {
  const reader = new Reader(bytes)
  const version = Math.min(reader.int16(), message.versions.last)
  if (!includes(message.versions, version)) throw new ProtocolError(`${message.name} has no version ${version}`)
  return codecOf(message, version).decode(reader)
}
