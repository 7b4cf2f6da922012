/**
 * Encodes and decodes, in steps, the responses that list all groups or transactions. Such a response ends with its
 * list, so the fields before the list, each element, and the closing tags can have codecs of their own.
 */
import { assert } from "../base/Assert.ts"
import type { Work } from "../base/Work.ts"
import type { Api } from "./codec/Api.ts"
import type { Codec } from "./codec/Codec.ts"
import { compiledCodec } from "./codec/Compiler.ts"
import { type PlanField, planOf } from "./codec/Plan.ts"
import { Reader } from "./codec/Reader.ts"
import { Writer } from "./codec/Writer.ts"
import { decodeResponseHeader, encodeResponseHeader } from "./RequestHeader.ts"

const ELEMENTS_PER_STEP = 256
const LENGTH_BYTES = 4

interface Layout {
  readonly head: Codec<object>
  readonly list: PlanField
  readonly element: Codec<object>
  readonly elementBytesMin: number
  readonly tags: Codec<object>
}

/** By API name and version. */
const layouts: ReadonlyMap<string, Array<Layout | undefined>> = new Map([
  ["ListGroups", []],
  ["ListTransactions", []]
])

export const hasLongList = ({ name }: Pick<Api, "name">): boolean => layouts.has(name)

const makeLayout = (api: Api, version: number): Layout => {
  const plan = planOf(api.response, version)
  const at = plan.fields.findLastIndex(({ present, tag }) => present && tag < 0)
  const list = plan.fields[at]!
  const { type } = list
  assert(type.kind === "array" && type.element.kind === "struct", `${list.path} must be a list of structs`)
  const [before, after] = [plan.fields.slice(0, at), plan.fields.slice(at + 1)]
  assert(!list.nullable && before.every(({ tag }) => tag < 0), `${list.path} must precede all tagged fields`)
  return {
    head: compiledCodec({ ...plan, fields: before, tagged: [], flexible: false }),
    list,
    element: compiledCodec(type.element.struct),
    elementBytesMin: type.elementBytesMin,
    tags: compiledCodec({ ...plan, fields: after })
  }
}

const layoutOf = (api: Api, version: number): Layout => {
  const versions = layouts.get(api.name)!
  versions[version] ??= makeLayout(api, version)
  return versions[version]
}

/** Like `encodeResponseFrame`. */
export function* encodingList(
  api: Api,
  version: number,
  correlationId: number,
  value: object
): Work<Array<Uint8Array>> {
  const { head, list, element, tags } = layoutOf(api, version)
  const items: ReadonlyArray<object> = Reflect.get(value, list.name) ?? []
  const writer = new Writer(1_024)
  writer.int32(0)
  encodeResponseHeader(writer, api, version, correlationId)
  head.encode(writer, value)
  if (list.compact) writer.compactArrayLength(items.length)
  else writer.arrayLength(items.length)
  for (let count = 0; count < items.length;) {
    element.encode(writer, items[count]!)
    if (++count % ELEMENTS_PER_STEP === 0) yield
  }
  tags.encode(writer, value)
  writer.patchInt32(0, writer.length - LENGTH_BYTES)
  return writer.finish()
}

/** Like `decodeResponse`, for a frame that does not change between the steps. */
export function* decodingList<Res>(api: Api<unknown, Res>, version: number, frame: Uint8Array): Work<Res> {
  const { head, list, element, elementBytesMin, tags } = layoutOf(api, version)
  const reader = new Reader(frame, 0, frame.length)
  decodeResponseHeader(reader, api, version)
  const fields = head.decode(reader)
  const count = list.compact ? reader.compactArrayLength(elementBytesMin) : reader.arrayLength(elementBytesMin)
  const items: Array<object> = []
  while (items.length < count) if (items.push(element.decode(reader)) % ELEMENTS_PER_STEP === 0) yield
  return { ...fields, [list.name]: items, ...tags.decode(reader) } as Res
}
