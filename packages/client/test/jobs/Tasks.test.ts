import { lackOf } from "@chronik-effect/core/security/Denial.ts"
import { expect, it } from "vitest"
import { obstacleTo, permissionsOf, type Task, type TaskNames } from "../../src/jobs/Tasks.ts"

/** Returns the operations by resource, without the hashes in the names. */
function grantsOf(task: Task, names: TaskNames): Record<string, string> {
  const lacks = permissionsOf(task, names).map((grant) => ({ ...lackOf(grant), end: grant.isPrefix ? "*" : "" }))
  const byResource = Map.groupBy(
    lacks,
    (one) => `${one.resourceType} ${one.resource.replaceAll(/-[0-9a-f]{8}/g, "#")}${one.end}`
  )
  return Object.fromEntries(
    Array.from(byResource, ([key, all]) => [key, all.map(({ operation }) => operation).join(" ")])
  )
}

const topic = { name: "t" }
const group = { name: "g" }
const prefix = (name: string) => ({ name, isPrefix: true })

it.each<[Task, TaskNames, Record<string, string>]>([
  ["produce", { topic, group }, { "topic t": "create write" }],
  ["produce", { topic, transactionalId: prefix("x") }, { "topic t": "create write", "transactional-id x*": "write" }],
  ["consume", { topic }, { "topic t": "read" }],
  ["consume", { topic, group }, { "topic t": "read", "group g": "read" }],
  [
    "send",
    { topic },
    { "topic t": "create write describe-configs", "topic queue.wait.t#": "create write describe-configs" }
  ],
  [
    "work",
    { topic, group },
    {
      "topic t": "create read write describe-configs",
      "topic dlq.g": "create write alter-configs",
      "topic queue.retry.g.t#": "create write alter-configs read",
      "topic queue.wait.queue.retry.g.t##": "create write alter-configs read delete",
      "topic queue.wait.t#": "read write delete describe-configs",
      "group g": "read alter-configs",
      "group queue.wait.queue.retry.g.t##": "read",
      "group queue.wait.t#": "read",
      "transactional-id queue.wait.queue.retry.g.t##": "write",
      "transactional-id queue.wait.t#": "write"
    }
  ],
  [
    "redrive",
    { topic: prefix("t"), group, deadLetter: { name: "dead" } },
    {
      "topic t*": "read describe-configs",
      "topic dead": "read describe-configs",
      "topic queue.retry.g.t*": "create write alter-configs read",
      "topic queue.redriven.g#": "create read write",
      "topic queue.wait.queue.retry.g.t*": "read",
      "topic queue.wait.t*": "read",
      "group g": "read describe-configs",
      "group queue.letters.dead": "read",
      "group queue.wait.queue.retry.g.t*": "describe",
      "group queue.wait.t*": "describe",
      "transactional-id queue.redriven.g#": "write"
    }
  ]
])("%s with %j grants no more and no less", (task, names, grants) => {
  expect(grantsOf(task, names)).toEqual(grants)
})

it("a prefix of groups covers their retries and dead letters, and the group is named after the topic by default", () => {
  expect(Object.keys(grantsOf("work", { topic: prefix("hr.") }))).toEqual(
    expect.arrayContaining(["group hr.*", "topic queue.retry.hr.*", "topic dlq.hr.*"])
  )
})

it.each<[Task, TaskNames, RegExp | undefined]>([
  ["work", { topic: prefix("hr."), group: prefix("hr.") }, undefined],
  ["work", { topic, group: prefix("") }, /every topic/],
  ["work", { topic: prefix(""), group: prefix("") }, undefined],
  ["work", { topic, group: prefix("a b") }, /in full/],
  ["send", { topic: prefix("t".repeat(200)) }, /in full/],
  ["work", { topic, group: { name: "a b" } }, undefined],
  ["consume", { topic, group: prefix("a b") }, undefined]
])("%s is rejected only if a prefix would cover the wrong copies: %#", (task, names, obstacle) => {
  expect(obstacleTo(task, names)).toEqual(obstacle && expect.stringMatching(obstacle))
})
