/**
 * Provides the codec for one version of a message, compiled on first use and then cached.
 *
 * ```ts
 * const codec = codecOf(ProduceRequest, 9)
 * const request = codec.decode(new Reader(frame, bodyStart, frameEnd))
 * ```
 */
import { assert } from "../../base/Assert.ts"
import type { Codec } from "./Codec.ts"
import { compiledCodec } from "./Compiler.ts"
import { includes, type Message } from "./Descriptor.ts"
import { planOf } from "./Plan.ts"

export type { Codec } from "./Codec.ts"
export type { Message, Partially, TypeOf } from "./Descriptor.ts"

/** The codec cache. Its size is bounded: one entry per message, one element per version. */
const codecs = new Map<Message<unknown>, Array<Codec<unknown> | undefined>>()

export const codecOf = <A>(message: Message<A>, version: number): Codec<A> => {
  let versions = codecs.get(message)
  if (versions === undefined) {
    versions = []
    codecs.set(message, versions)
  }
  const known = versions[version]
  if (known !== undefined) return known as Codec<A>
  assert(includes(message.versions, version), `${message.name} has no version ${version}`)
  const codec = compiledCodec<A>(planOf(message, version))
  versions[version] = codec as Codec<unknown>
  return codec
}
