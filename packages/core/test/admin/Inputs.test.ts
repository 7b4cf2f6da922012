import type { SchemaAST } from "effect"
import { expect, it } from "vitest"
import { AdminRpcs } from "../../src/admin/AdminRpcs.ts"
import { alternativesOf, inputProblem } from "../../src/admin/Inputs.ts"
import { TestingRpcs } from "../../src/admin/TestingRpcs.ts"
import { wholeValueOf } from "../../src/admin/TruncatedValues.ts"

const problemOf = (tag: string, input: object) =>
  inputProblem(AdminRpcs.requests.get(tag) ?? TestingRpcs.requests.get(tag)!, input)

/** Returns one input for each object in a schema, in which that object has the field `stray`. */
const straysIn = (ast: SchemaAST.AST): ReadonlyArray<unknown> =>
  alternativesOf(ast).flatMap((one): ReadonlyArray<unknown> => {
    // The check cannot see into these.
    expect(one._tag).not.toBe("Suspend")
    if (one._tag === "Void") return [{ stray: 1 }]
    if (one._tag === "Arrays") return [...one.elements, ...one.rest].flatMap(straysIn).map((item) => [item])
    if (one._tag !== "Objects") return []
    const [entry] = one.indexSignatures
    if (entry !== undefined) return straysIn(entry.type).map((value) => ({ name: value }))
    const call = one.propertySignatures.find(({ name }) => name === "call")?.type
    const nested = one.propertySignatures.flatMap(({ name, type }) =>
      straysIn(type).map((value) => ({ [name]: value }))
    )
    return [{ stray: 1 }, ...nested].map((fields) => ({
      ...(call?._tag === "Literal" && { call: call.literal }),
      ...fields
    }))
  })

it.each([...AdminRpcs.requests, ...TestingRpcs.requests])("%s rejects an unknown field at every depth", (_, rpc) => {
  const inputs = straysIn(rpc.payloadSchema.ast)
  expect(inputs).not.toEqual([])
  for (const input of inputs) {
    expect(inputProblem(rpc, input), JSON.stringify(input)).toMatch(
      /stray"\..* (The known fields are|It takes no input)/
    )
  }
})

it.each([
  ["DeleteTopic", { topic: "t", dryRun: undefined }],
  ["Produce", { topic: "t", records: [{ value: "😀".repeat(20_000), headers: { vaule: "x" } }] }],
  ["Produce", { topic: "t", records: [{ topic: "u", offset: 1, timestampMs: 1, value: "a", valueBytes: 1 }] }],
  ["ApplyPlan", { basis: {}, effects: [{ text: "a" }], warnings: [], unknowns: [], findings: [] }]
])("%s accepts case %#", (tag, input) => expect(problemOf(tag, input)).toBeUndefined())

it.each([
  ["ResetGroup", { dry_run: true }, '"dry_run". Did you mean "dryRun"?'],
  ["ResetGroup", { isDryRun: true }, '"isDryRun"'],
  ["ResetGroup", { execute: false }, '"execute"'],
  ["ResetGroup", { group: "g", to: "latest", topic: "t" }, '"topic". Did you mean "topics"?'],
  ["ResetGroup", { topics: [{ topic: "t", partition: 0 }] }, '"topics[0].partition"'],
  ["ResetGroup", { to: { offset: 1, shift: 1 } }, "takes only one of offset, shift, timeMs, skip, copyFrom"],
  ["Reassign", { topic: "t", partition: 0, replicas: [1] }, '"partition"'],
  ["DeleteTopic", { topic: "t", validateOnly: true }, '"validateOnly"'],
  ["DeleteRecords", { topic: "t", partition: 0, beforeOffset: 1 }, '"beforeOffset"'],
  ["CreateAcls", { acls: [{ principal: "User:a", permissionType: "deny" }] }, '"acls[0].permissionType"'],
  ["AlterQuotas", { entity: { user: "a", application: "b" } }, '"entity.application"'],
  ["Records", { topic: "t", "from[offset]": "1" }, '"from[offset]"'],
  ["Status", { _: 1 }, '"_". It takes no input.'],
  ["DeleteTopic", { topic: "t", dryRun: false }, '"dryRun". The known fields are topic.'],
  ["Plan", { call: "deleteTopic", topic: "t", owner: "me" }, '"owner". The known fields are call, topic, topicId.'],
  ["Produce", { records: [{ value: "a", timestampMs: 1 }] }, '"records[0].timestampMs"'],
  ["Produce", { records: [{ value: "a", valueBytes: 1, note: "a" }] }, '"records[0].note"'],
  ["ApplyPlan", { basis: {}, dryRun: true }, '"dryRun"'],
  ["WaitForRequest", { consumer: "g" }, '"consumer"'],
  ["Produce", { records: [{ value: "\ud83d" }] }, '"records[0].value" of Produce has half of a surrogate pair'],
  ["Produce", { records: [{ value: "", headers: { "\ud83d": "" } }] }, "half of a surrogate pair"],
  ["CreateTopic", { configs: new Map([["a", "b"]]) }, "must be a plain object"],
  ["CreateTopic", { replicationFactor: 2 ** 15 }, "must be a 16-bit integer"],
  ["Reassign", { replicas: [2 ** 31] }, "must be a 32-bit integer"]
])("%s rejects %j", (tag, input, reason) => expect(problemOf(tag, input)).toContain(reason))

it("completes a truncated value from its bytes, unless it was edited", () => {
  const row = { valueBytes: 3, truncatedAt: 2, bytes: { value: "YWJj" } }
  for (const value of ["ab", "abc"]) expect(wholeValueOf({ ...row, value })).toEqual(Uint8Array.of(97, 98, 99))
  for (const value of ["", "a", "AB", "ab!", "ab and more"]) expect(wholeValueOf({ ...row, value })).toBeUndefined()
})

it.each([0, 50, 100, 150, 300])("rejects a value of %i bytes while its row is marked as truncated", (length) => {
  const row = { valueBytes: 200, truncatedAt: 100, value: "x".repeat(length) }
  expect(wholeValueOf(row)).toBeUndefined()
  expect(wholeValueOf({ ...row, truncatedAt: undefined })).toBe(row.value)
})
