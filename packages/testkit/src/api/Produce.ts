/** `produce()`: turns a test's values into records. */
import type { SchemaChoices } from "@chronik-effect/client/registry/RecordEncoder.ts"
import {
  type Check,
  type Checks,
  checkArgument,
  fields,
  integer,
  listOf,
  recordOf,
  required,
  satisfying,
  text
} from "@chronik-effect/core/base/Arguments.ts"
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { exactJson } from "@chronik-effect/core/base/ExactJson.ts"
import { inCall } from "../harness/CallerSignal.ts"
import type { Harness } from "../harness/Harness.ts"
import { inCallOrder, loadSchemas, produce } from "../operations/Producing.ts"
import type { OutgoingRecord } from "../operations/RecordTypes.ts"
import { kitCall } from "./Calls.ts"
import type { Produce, RecordData, RecordToProduce } from "./Records.ts"
import { choicesOf } from "./Schemas.ts"

/** Works across realms, unlike `instanceof`. Jest runs tests in a realm of their own. */
const classOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1)

/** `exactJson` checks it. */
const data: Check = () => undefined

const headerValue = satisfying(
  "text, a Uint8Array or null",
  (value) => typeof value === "string" || value === null || ArrayBuffer.isView(value)
)

const oneOrList =
  (check: Check): Check =>
  (value, name) =>
    (Array.isArray(value) ? listOf(check) : check)(value, name)

const RECORD: Checks<RecordToProduce> = {
  key: data,
  value: required(data),
  headers: recordOf(oneOrList(headerValue)),
  partition: integer(0),
  timestamp: (value, name) => integer(0)(classOf(value) === "Date" ? Number(value) : value, name)
}

function bytesOf(name: string, value: RecordData): Uint8Array | null {
  if (value === null) return null
  if (typeof value === "string") return utf8Bytes(value)
  // Copy, because the caller may reuse its buffer before the record is written.
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice()
  return utf8Bytes(exactJson("produce()", name, value))
}

const encoded = (
  { key = null, value, headers = {}, partition, timestamp }: RecordToProduce,
  path: string
): OutgoingRecord => ({
  key: bytesOf(`${path}.key`, key),
  value: bytesOf(`${path}.value`, value),
  headers: Object.entries(headers).flatMap(([name, values]) =>
    [values].flat().map((one) => ({ key: name, value: bytesOf(name, one) }))
  ),
  partition,
  ...(timestamp === undefined ? {} : { timestamp: Number(timestamp) })
})

/** Checks the arguments of `produce()`, and encodes its records. */
export function outgoingRecords(...[topic, records]: Parameters<Produce>): Array<OutgoingRecord> {
  checkArgument("produce()", "topic", topic, text)
  checkArgument("produce()", Array.isArray(records) ? "records" : "record", records, oneOrList(fields(RECORD)))
  return [records].flat().map((one, at) => encoded(one, Array.isArray(records) ? `records[${at}]` : "record"))
}

/** Writes checked records, after those of earlier calls. */
export const produceInOrder = (
  harness: Harness,
  topic: string,
  records: ReadonlyArray<OutgoingRecord>,
  choices: SchemaChoices | undefined
): ReturnType<Produce> =>
  inCallOrder(harness, async () => {
    if (choices === undefined) return produce(harness, topic, records)
    const store = inCall(produce)
    const { encode } = await loadSchemas()
    return store(harness, topic, await encode(harness, choices, records))
  })

export const makeProduce = (harness: Harness): Produce =>
  kitCall(harness, (topic, records, options) =>
    produceInOrder(harness, topic, outgoingRecords(topic, records), choicesOf(options))
  )
