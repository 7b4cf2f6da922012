import { expect, it } from "vitest"
import { AdminRpcs } from "../../src/admin/AdminRpcs.ts"
import { inputProblem } from "../../src/admin/Inputs.ts"
import { TestingRpcs } from "../../src/admin/TestingRpcs.ts"
import { wholeValueOf } from "../../src/admin/TruncatedValues.ts"
import { ROWS } from "../../src/admin/UnknownFields.ts"

const problemOf = (tag: string, input: object) =>
  inputProblem(AdminRpcs.requests.get(tag) ?? TestingRpcs.requests.get(tag)!, input)

it("accepts every row in every call, unless the call would change more than the row describes", () => {
  // A single field, such as `startOffset`, cannot be told from a misspelled one.
  const rows = ROWS.filter((row) => row.length > 1).map((row) => Object.fromEntries(row.map(({ name }) => [name, 1])))
  // A plan follows the rules of the call that it names.
  const tags = [...AdminRpcs.requests.keys()].filter((tag) => tag !== "Plan")
  const rejected = tags.flatMap((tag) =>
    rows.flatMap((row) => {
      const field = problemOf(tag, { group: "g", ...row })?.split('"')[1]
      return field === undefined ? [] : `${tag}: ${tag.startsWith("Delete") ? field : Object.keys(row)}`
    })
  )
  expect(new Set(rejected)).toEqual(
    new Set([
      "DeleteOffsets: partition",
      "DeleteSubject: version",
      "ResetGroup: topic,partitions",
      "ResetGroup: partitions,replicationFactor",
      "ResetGroup: partition,problem",
      "ResetGroup: partition,offset"
    ])
  )
})

it.each([
  ["ForgetNode", { node: 1, note: "retired", dryRun: null }],
  ["Produce", { topic: "t", records: [{ value: "abc", preview: "a", execute: false }] }],
  ["CreateAcls", { acls: [{ principal: "User:a", permissionType: "ALLOW", prefixed: false }] }],
  ["Reassign", { topic: "t", replicas: [1], partitionCount: 3 }],
  ["ResetGroup", { group: "g", to: "latest", topicCount: 2 }],
  ["DeleteRecords", { topic: "t", partition: 0, folder: "a" }],
  ["AlterConfigs", { kind: "topic", name: "t", reset: ["a"], configuredBy: "me" }],
  ["Plan", { call: "deleteTopic", topic: "t", partitions: 3, owner: "me" }],
  ["Status", { _: 1, verbose: true }],
  ["DeleteTopic", { topic: "t", partitions: 3, owner: "me", dryRun: false }],
  ["Reassign", { topic: "t", partition: 0, partitions: [0], replicas: [1] }],
  ["ResetGroup", { group: "g", topic: "t", topics: [{ topic: "t", note: 1 }], to: { partition: 0, offset: 1 } }],
  ["Records", { topic: "t", partition: 0, offset: 1 }],
  ["Produce", { topic: "t", records: [{ value: "😀".repeat(20_000), topic: "u", headers: { vaule: "x" } }] }]
])("%s ignores the extra fields of case %#", (tag, input) => expect(problemOf(tag, input)).toBeUndefined())

it.each([
  ["ResetGroup", { dry_run: true }, '"dry_run". Did you mean "dryRun"?'],
  ["ResetGroup", { isDryRun: true }, '"isDryRun"'],
  ["ResetGroup", { execute: false }, '"execute"'],
  ["ResetGroup", { group: "g", to: "latest", topic: "t" }, '"topic". Did you mean "topics"?'],
  ["ResetGroup", { topics: [{ topic: "t", partition: 0 }] }, '"topics[0].partition"'],
  ["ResetGroup", { to: { offset: 1, shift: 1 } }, "takes only one of offset, shift, timeMs"],
  ["Reassign", { topic: "t", partition: 0, replicas: [1] }, '"partition"'],
  ["DeleteTopic", { topic: "t", validateOnly: true }, '"validateOnly"'],
  ["DeleteRecords", { topic: "t", partition: 0, beforeOffset: 1 }, '"beforeOffset"'],
  ["CreateAcls", { acls: [{ principal: "User:a", permissionType: "deny" }] }, '"acls[0].permissionType"'],
  ["AlterQuotas", { entity: { user: "a", application: "b" } }, '"entity.application"'],
  ["Records", { topic: "t", "from[offset]": "1" }, '"from[offset]"'],
  ["WaitForRequest", { consumer: "g" }, '"consumer"'],
  ["Produce", { records: [{ value: "\ud83d" }] }, '"records[0].value" of Produce has half of a surrogate pair'],
  ["Produce", { records: [{ value: "", headers: { "\ud83d": "" } }] }, "half of a surrogate pair"],
  ["CreateTopic", { configs: new Map([["a", "b"]]) }, "must be a plain object"],
  ["CreateTopic", { replicationFactor: 2 ** 15 }, "must be a 16-bit integer"],
  ["Reassign", { replicas: [2 ** 31] }, "must be a 32-bit integer"]
])("%s rejects %j", (tag, input, reason) => expect(problemOf(tag, input)).toContain(reason))

it("recognizes a value that an older node has truncated, and does not complete an edited one", () => {
  expect(wholeValueOf({ value: "x".repeat(65_534), valueBytes: 70_000 })).toBeUndefined()
  const row = { valueBytes: 3, truncatedAt: 2, bytes: { value: "YWJj" } }
  expect(wholeValueOf({ ...row, value: "ab" })).toEqual(Uint8Array.of(97, 98, 99))
  expect(wholeValueOf({ ...row, value: "AB" })).toBeUndefined()
})

it("rejects a value that was computed from a truncated one, but not a replacement", () => {
  const row = { valueBytes: 200, truncatedAt: 100 }
  expect(wholeValueOf({ ...row, value: `v2:${"x".repeat(100)}` })).toBeUndefined()
  expect(wholeValueOf({ ...row, value: "redacted" })).toBe("redacted")
})
