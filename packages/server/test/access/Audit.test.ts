/** What the audit log says, about whom, and how often. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { CLAIM_KEY, REDRIVE_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Effect, Logger, References } from "effect"
import { describe, expect, it } from "vitest"
import { Audit, type AuditAnnotations, makeAudit, TEXT_MAX } from "../../src/access/Audit.ts"
import { auditedTransport, withAudit } from "../../src/admin/handlers/AuditedCalls.ts"
import { NodeConfig } from "../../src/config/NodeConfig.ts"
import { hasMarks, logMarks } from "../../src/handlers/produce/MarkAudit.ts"

const ann = { principal: userPrincipal("ann"), host: "10.0.0.1" }
const READ_A = onTopic("READ", "a")

class Log {
  nowMs = 0
  readonly lines: Array<string> = []
  readonly annotations: Array<AuditAnnotations> = []
  readonly audit = new Audit(
    (line, annotations) => {
      this.lines.push(line)
      this.annotations.push(annotations)
    },
    () => this.nowMs,
    7
  )
}

it("a line has its parts as annotations too", () => {
  const { audit, lines, annotations } = new Log()
  audit.logChange({ ...ann, clientId: "tool" }, "DeleteTopics", "a", "done")
  audit.logChange(audit.node, "DeleteTopics", "a", "done")
  audit.logDenial(ann, 1, READ_A)
  expect(lines).toEqual([
    "User:ann from 10.0.0.1: DeleteTopics a: done",
    "Node:7 from 127.0.0.1: DeleteTopics a: done",
    "User:ann from 10.0.0.1 was denied READ on TOPIC a (Fetch)"
  ])
  expect(annotations).toEqual([
    { principal: "User:ann", host: "10.0.0.1", client: "tool", api: "DeleteTopics", what: "a", outcome: "done" },
    expect.objectContaining({ client: "" }),
    { principal: "User:ann", host: "10.0.0.1", api: "Fetch", what: "READ on TOPIC a", outcome: "refused" }
  ])
})

it("a client can neither forge a line nor make it long", () => {
  const { audit, lines, annotations } = new Log()
  const forger = { ...ann, principal: userPrincipal("a\nb"), clientId: "a\nb" }
  audit.logChange(forger, "Api", "a\nb", "done")
  audit.logDenial(forger, "Api", onTopic("READ", "a\nb"))
  expect([...lines, ...annotations.flatMap(Object.values)].join()).not.toContain("\n")
  for (const length of [TEXT_MAX, TEXT_MAX + 1]) audit.logChange(ann, "Api", "x".repeat(length), "done")
  expect(annotations.slice(2).map(({ what }) => what!.slice(TEXT_MAX - 1))).toEqual(["x", "x…"])
})

it.each([
  ["the same within a minute", 59_999, ann, READ_A, false],
  ["the same after a minute", 60_000, ann, READ_A, true],
  ["another user", 0, { ...ann, principal: userPrincipal("bob") }, READ_A, true],
  ["another host", 0, { ...ann, host: "10.0.0.2" }, READ_A, true],
  ["another operation", 0, ann, onTopic("WRITE", "a"), true],
  ["another resource", 0, ann, onTopic("READ", "b"), true]
])("a second denial: %s", (_, nowMs, who, denial, isLogged) => {
  const log = new Log()
  log.audit.logDenial(ann, "Api", READ_A)
  log.nowMs = nowMs
  log.audit.logDenial(who, "Api", denial)
  expect(log.lines).toHaveLength(isLogged ? 2 : 1)
})

it.each([
  ["an ordinary change", undefined, 1, true],
  ["a frequent change", true, 1, false],
  ["a frequent change on another connection", true, 2, true]
])("a repetition of %s", (_, isFrequent, secondId, isLogged) => {
  const { audit, lines } = new Log()
  for (const connectionId of [1, secondId]) audit.logChange({ ...ann, connectionId }, "Api", "a", "done", isFrequent)
  expect(lines).toHaveLength(isLogged ? 2 : 1)
})

it("remembers earlier denials beside a new one", () => {
  const { audit, lines } = new Log()
  for (const name of "aba") audit.logDenial(ann, "Api", onTopic("READ", name))
  expect(lines).toHaveLength(2)
})

it("writes to the node's log", () => {
  const logged: Array<unknown> = []
  const logger = Logger.make(({ message, fiber }) =>
    logged.push([message, fiber.getRef(References.CurrentLogAnnotations)])
  )
  const made = Effect.provide(makeAudit, [NodeConfig.layer({}), Logger.layer([logger])])
  const audit = Effect.runSync(made)
  for (let times = 0; times < 2; times++) audit.logDenial(ann, "Api", READ_A)
  expect(logged).toMatchObject([[[expect.stringMatching(/^audit: User:ann/)], { log: "audit", api: "Api" }]])
})

describe("an admin call", () => {
  type Outcome = Effect.Effect<unknown, unknown>
  const linesOf = (tag: string, input: object, outcome: Outcome, user?: typeof ann) => {
    const { audit, lines } = new Log()
    Effect.runSyncExit(withAudit({ [tag]: (_: object) => outcome }, audit, user)[tag]!(input))
    return lines
  }

  it.each<[string, object, Outcome, string | undefined]>([
    ["SyncArchive", {}, Effect.void, "the archive: done"],
    ["SyncArchive", {}, Effect.fail({ _tag: "Unavailable" }), "the archive: Unavailable"],
    ["SyncArchive", {}, Effect.interrupt, "the archive: interrupted"],
    ["FinishUpgrade", {}, Effect.succeed({ changed: true }), "the data format: done"],
    ["FinishUpgrade", {}, Effect.succeed({ changed: false }), "the data format: unchanged"],
    ["AcceptClock", {}, Effect.void, "this node's clock: done"],
    ["AcceptClock", { dryRun: true }, Effect.void, undefined],
    ["DevOrder", { action: "kill", node: 2 }, Effect.void, "kill node 2: done"],
    ["ApplyPlan", { change: { call: "finishUpgrade" } }, Effect.void, "the data format: done"],
    ["DeleteTopic", {}, Effect.void, undefined]
  ])("%s with %j (%#)", (tag, input, outcome, line) => {
    expect(linesOf(tag, input, outcome, ann)).toEqual(line ? [`User:ann from 10.0.0.1: admin.${tag} ${line}`] : [])
  })

  it("with the admin key is the node's", () => {
    expect(linesOf("SyncArchive", {}, Effect.void)).toEqual([expect.stringMatching(/^Node:7 /)])
  })

  it("runs without an audit log too", () => {
    const handlers = { SyncArchive: () => Effect.void }
    expect(withAudit(handlers, undefined, ann)).toBe(handlers)
  })
})

it.each([
  ["GET /subjects", 200, undefined],
  ["POST /subjects/a", 200, undefined],
  ["POST /compatibility/subjects/a/versions", 200, undefined],
  ["POST /subjects/a/versions", 200, "ok"],
  ["DELETE /subjects/a", 404, "HTTP 404"],
  ["PUT /config", undefined, "interrupted"]
])("%s at an external registry with the status %s", (line, status, outcome) => {
  const { audit, lines } = new Log()
  const [method, url] = line.split(" ")
  const transport = () => (status === undefined ? Effect.interrupt : Effect.succeed({ status, body: "" }))
  for (const user of [ann, undefined])
    Effect.runSyncExit(auditedTransport(transport, audit, user)({ method, url } as never))
  const authors = outcome === undefined ? [] : ["User:ann from 10.0.0.1", "Node:7 from 127.0.0.1"]
  expect(lines).toEqual(authors.map((author) => `${author}: SchemaRegistry ${line}: ${outcome}`))
})

describe("a write to a redrive log", () => {
  const [TOPIC, CLAIM] = [`${REDRIVE_PREFIX}g`, `${CLAIM_KEY} 1`]

  it.each([
    [TOPIC, ["mark"], true],
    [TOPIC, [null], true],
    [TOPIC, [CLAIM, "mark"], true],
    [TOPIC, [CLAIM], false],
    ["orders", ["mark"], false]
  ])("in %s with the keys %j has marks: %s", (topic, keys, expected) => {
    const batch = buildBatch(keys.map((key) => ({ timestamp: 1, key: key === null ? null : Buffer.from(key) })))
    expect(hasMarks(topic, batch)).toBe(expected)
  })

  it.each([
    [ErrorCode.NONE, "written"],
    [ErrorCode.REQUEST_TIMED_OUT, "REQUEST_TIMED_OUT"]
  ])("with the code %i is logged as %s", (errorCode, outcome) => {
    const { audit, annotations } = new Log()
    logMarks(audit, { connection: ann, clientId: "tool" } as never, TOPIC, errorCode)
    expect(annotations).toMatchObject([{ principal: "User:ann", client: "tool", api: "Produce", outcome }])
  })
})

it("a compressed batch in a redrive log counts as marks, whatever its keys", () => {
  const claim = buildBatch([{ timestamp: 1, key: Buffer.from(`${CLAIM_KEY} 1`) }])
  const GZIP_AT = 22
  expect(hasMarks(`${REDRIVE_PREFIX}g`, claim.with(GZIP_AT, 1))).toBe(true)
})
