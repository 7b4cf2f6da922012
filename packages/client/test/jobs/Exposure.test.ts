import { expect, it } from "vitest"
import { aclOfNames } from "../../src/admin/AclAdmin.ts"
import { exposuresOf } from "../../src/jobs/Exposure.ts"
import { redriveLogOf, retryTopicOf, waitTopicOf } from "../../src/jobs/JobTopics.ts"

const WAIT = waitTopicOf("hr.jobs")
const RETRY = retryTopicOf("mail", "hr.jobs")

const reads = (user: string, pattern: string, more = {}) =>
  aclOfNames({
    principal: `User:${user}`,
    operation: "read",
    resourceType: "topic",
    ...(/.\*$/.test(pattern)
      ? { resourceName: pattern.slice(0, -1), patternType: "prefixed" }
      : { resourceName: pattern }),
    ...more
  })

const find = (
  acls: Parameters<typeof exposuresOf>[1],
  allowUnlisted = false,
  copies = [WAIT, RETRY, "dlq.mail", redriveLogOf("mail")]
) =>
  exposuresOf({ topics: ["hr.jobs", ...copies], subscriptions: [] }, acls, {
    superUsers: new Set(["User:root"]),
    allowUnlisted
  }).map(({ principal, copy, isDenied }) => `${principal} ${copy}${isDenied ? " denied" : ""}`)

it.each([
  ["the common prefix", [reads("web", "queue.*")], [`User:web ${WAIT}`]],
  ["the prefix of all retries", [reads("web", "queue.retry.*")], [`User:web ${RETRY}`]],
  ["a topic that the next retry creates", [reads("web", "queue.wait.queue.*")], [`User:web ${waitTopicOf(RETRY)}`]],
  ["dead letters", [reads("web", "dlq.*", { operation: "all" })], ["User:web dlq.mail"]],
  ["everyone, once", [reads("*", "queue.*"), reads("web", "web.*")], [`User:* ${WAIT}`]],
  [
    "each user of one prefix",
    ["web", "shop"].map((user) => reads(user, "queue.*")),
    [`User:web ${WAIT}`, `User:shop ${WAIT}`]
  ],
  ["one host", [reads("web", "queue.*", { host: "10.0.0.1" })], [`User:web ${WAIT}`]],
  ["a denied topic", [reads("*", "*"), reads("web", "hr.jobs", { permission: "deny" })], [`User:web ${WAIT} denied`]],
  ["a reader of the original", [reads("hr", "queue.*"), reads("hr", "hr.jobs")], []],
  ["a super user", [reads("root", "queue.*")], []],
  ["a writer", [reads("web", "queue.*", { operation: "write" })], [`User:web ${WAIT}`]],
  ["a user who may delete", [reads("web", "queue.*", { operation: "delete" })], [`User:web ${WAIT}`]],
  ["a sender", ["queue.*", "hr.*"].map((names) => reads("hr", names, { operation: "write" })), []],
  ["a monitor", [reads("web", "queue.*", { operation: "describe" })], []],
  ["marks, which are no jobs", [reads("web", "queue.redriven.*")], []],
  ["a copy that is named in full", [reads("web", "dlq.mail"), reads("web", "web.*")], []]
])("%s", (_, acls, found) => {
  expect(find(acls)).toEqual(found)
})

it("finds a copy that is open because it has no ACL", () => {
  expect(find([reads("hr", "hr.*")], true)).toEqual([`User:* ${WAIT}`])
})

it.each([
  ["reads its own letters there", [reads("web", "dlq.mail"), reads("web", "web.jobs")], ["User:web dlq.mail"]],
  ["only writes there", [reads("web", "dlq.mail", { operation: "write" }), reads("web", "web.jobs")], []],
  ["may read both topics", ["dlq.mail", "web.jobs", "hr.jobs"].map((name) => reads("web", name)), []],
  ["reads only letters", [reads("web", "dlq.mail")], []],
  [
    "reads there only what everyone may read",
    [reads("*", "dlq.mail"), reads("web", "web.jobs"), reads("web", waitTopicOf("web.jobs"))],
    []
  ]
])("two topics share a dead-letter topic, and a user %s", (_, acls, found) => {
  expect(find(acls, false, ["web.jobs", RETRY, retryTopicOf("mail", "web.jobs"), "dlq.mail"])).toEqual(found)
})

it("finds the retry topic that a group's first retry will create", () => {
  const queues = { topics: ["hr.jobs", WAIT], subscriptions: [{ group: "mail", topic: "hr.jobs" }] }
  const found = exposuresOf(queues, [reads("web", "queue.retry.*")], { superUsers: new Set(), allowUnlisted: false })
  expect(found).toMatchObject([{ copy: RETRY }])
})

it("takes no topic without companions for a queue", () => {
  expect(find([reads("web", "queue.*")], false, [])).toEqual([])
})

it("takes a topic that only an ACL names for one that exists, and names the ACL that opens the copy", () => {
  const acls = [
    reads("hr", "hr.jobs"),
    reads("hr", WAIT),
    reads("*", "queue.*"),
    { ...reads("", "queue.*"), principal: "no type" }
  ]
  expect(exposuresOf({ topics: [], subscriptions: [] }, acls, { superUsers: new Set(), allowUnlisted: false })).toEqual(
    [
      {
        principal: "User:*",
        topic: "hr.jobs",
        copy: WAIT,
        operation: "read",
        isDenied: false,
        acl: { principal: "User:*", pattern: "queue.*" }
      }
    ]
  )
})
