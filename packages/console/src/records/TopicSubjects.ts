/** Finds the subjects with which a topic's consumers expect its keys and values to be encoded. */
import { useEffect, useState } from "preact/hooks"
import { call, follow, type Item } from "../api/Calls.ts"
import { errorOf } from "../api/Hooks.ts"
import { ALL_ROWS } from "../parts/Order.ts"

export type Part = "key" | "value"

export interface Expected {
  /** Empty if none was found. */
  readonly subject: string
  /** Why the part may need a schema, although no subject was found. */
  readonly doubt?: string
}

const TIMEOUT_MS = 10_000
/** The last offsets of a partition may be transaction markers. */
const SAMPLE = { from: { last: 3 }, limit: 30, valueBytesMax: 16 }

async function expectedOf(topic: string, part: Part, signal: AbortSignal): Promise<Expected> {
  if ((await call("SchemaRegistry", undefined, signal)).kind === "none") return { subject: "" }
  const subject = `${topic}-${part}`
  const { subjects } = await call("Subjects", { search: subject, limit: ALL_ROWS }, signal)
  if (subjects.some((one) => one.subject === subject)) return { subject }
  // A subject may also be named after its record type. Only the topic's records reveal that.
  const records: Array<Item<"Records">> = []
  if ((await call("AllowedCalls", { kind: "topic", name: topic }, signal)).includes("Records")) {
    await follow("Records", { topic, ...SAMPLE }, (items) => records.push(...items), signal)
  }
  const used = records
    .sort((a, b) => b.timestampMs - a.timestampMs)
    .map((record) => (part === "key" ? record.decodedKey : record.decodedValue))
    .find((decoded) => decoded?.json !== undefined)
  const id = used?.schemaId ?? used?.schemaGuid
  if (id !== undefined) {
    const [first, second] = new Set((await call("SchemaById", { id }, signal)).versions.map((one) => one.subject))
    if (first !== undefined && second === undefined) return { subject: first }
    return { subject: "", doubt: `Recent ${part}s of this topic use schema ${id}.` }
  }
  if ((await call("AllowedCalls", { kind: "subject", name: subject }, signal)).includes("Subject"))
    return { subject: "" }
  return { subject: "", doubt: `You lack the permission to see whether the subject ${subject} exists.` }
}

/** Returns undefined while the search is in progress. */
export function useExpected(topic: string, part: Part): Expected | undefined {
  const [expected, setExpected] = useState<Expected>()
  useEffect(() => {
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    expectedOf(topic, part, signal).then(setExpected, (error: unknown) => {
      const reason = signal.aborted ? "The node did not respond in time." : errorOf(error).message
      setExpected({ subject: "", doubt: `Cannot check whether this topic's ${part}s have a schema. ${reason}` })
    })
  }, [topic, part])
  return expected
}
