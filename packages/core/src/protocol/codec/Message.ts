/**
 * Provides the codec for one version of a message, compiled on first use and then cached.
 *
 * ```ts
 * const codec = codecOf(ProduceRequest, 9)
 * const request = codec.decode(new Reader(frame, bodyStart, frameEnd))
 * ```
 *
 * If code generation is disabled, the interpreter is used instead. The tests fuzz the two against each other.
 */
import { assert } from "../../base/Assert.ts"
import type { Codec } from "./Codec.ts"
import { canCompile, compiledCodec } from "./Compiler.ts"
import { includes, type Message } from "./Descriptor.ts"
import { interpretedCodec } from "./Interpreter.ts"
import { type PlanStruct, planOf } from "./Plan.ts"

export type { Codec } from "./Codec.ts"
export type { Message, Partially, TypeOf } from "./Descriptor.ts"

/** The codec cache. Its size is bounded: one entry per message, one element per version. */
const codecs = new Map<Message<unknown>, Array<Codec<unknown> | undefined>>()

export const codecOfPlan = <A>(plan: PlanStruct): Codec<A> =>
  canCompile ? compiledCodec(plan) : interpretedCodec(plan)

export const codecOf = <A>(message: Message<A>, version: number): Codec<A> => {
  let versions = codecs.get(message)
  if (versions === undefined) {
    versions = []
    codecs.set(message, versions)
  }
  const known = versions[version]
  if (known !== undefined) return known as Codec<A>
  assert(includes(message.versions, version), `${message.name} has no version ${version}`)
  const codec = codecOfPlan<A>(planOf(message, version))
  versions[version] = codec as Codec<unknown>
  return codec
}
