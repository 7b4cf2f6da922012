/**
 * The permission matrix. Each row of the tables in `test/access/matrix` is tried with one operation at a time on each
 * resource. A denied request must get the right error, reveal nothing and change nothing. An allowed request must succeed,
 * log no denial, and leave one line with its user in the audit log if it is an administrative change.
 *
 * If a guard or the table of needs decides a row, unit tests try its single operations there, which costs far less.
 */

import { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Writer } from "@chronik-effect/core/protocol/codec/Writer.ts"
import { privateApis } from "@chronik-effect/core/protocol/private/PrivateApis.ts"
import { ROUTES } from "@chronik-effect/schemas/registry/Router.ts"
import { AccessControl } from "@chronik-effect/server/access/AccessControl.ts"
import { OFFERED } from "@chronik-effect/server/admin/handlers/AllowedCalls.ts"
import { Context, Effect } from "effect"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { adminUserCases } from "../access/AdminUserCases.ts"
import { ADMIN_ROWS, type AdminRow, isDecidedByNeeds } from "../access/matrix/AdminRows.ts"
import { type Fixture, prepare, SECRET } from "../access/matrix/Fixture.ts"
import { aclOf, type Trial, trialsOf } from "../access/matrix/Grants.ts"
import { ADMIN_POSTS, ADMIN_READS, REGISTRY_ROWS } from "../access/matrix/HttpRows.ts"
import type { KafkaRow } from "../access/matrix/KafkaRow.ts"
import { decidesOnRequest, denialOf, KAFKA_ROWS, titleOf, versionsOf } from "../access/matrix/KafkaRows.ts"
import {
  ADMIN_KEY,
  type ApiName,
  apiNamed,
  errorsIn,
  METRICS_KEY,
  type SecuredNode,
  startSecuredNode,
  textOf
} from "../access/matrix/SecuredNode.ts"
import { portCases } from "../access/PortCases.ts"
import { IN_TIME } from "../support/Time.ts"

let node: SecuredNode

beforeAll(async () => {
  node = await startSecuredNode()
})
afterAll(() => node.close())

/** Every other call that changes the fixture must leave exactly one line in the audit log. */
const NOT_ADMINISTRATIVE: ReadonlySet<string> = new Set([
  "Produce",
  "ProduceWithSchema",
  "ResendRecord",
  "ShareFetch",
  "ShareAcknowledge",
  "InitProducerId",
  "AddPartitionsToTxn",
  "AddOffsetsToTxn",
  "TxnOffsetCommit",
  "EndTxn",
  "JoinGroup",
  "SyncGroup",
  "LeaveGroup",
  "ConsumerGroupHeartbeat",
  "ShareGroupHeartbeat"
])

/** These requests are permitted, and an error code in the response marks what was filtered out of it. */
const WITHHOLDS = /^(CreateTopics with the configs|(Consumer|Share)GroupDescribe)/

/** Runs the trials of a row. `send` returns the response as text, with its actual and its expected outcome. */
const runTrials = async <T extends Trial>(
  row: Pick<KafkaRow, "given" | "changes" | "allowed"> | AdminRow,
  trials: ReadonlyArray<T>,
  send: (f: Fixture, trial: T) => Promise<{ text: string; actual: string; expected: string }>
) => {
  const { given, changes } = row
  const audit = Context.get(node.services, AccessControl).audit!
  using denials = vi.spyOn(audit, "logDenial")
  using lines = vi.spyOn(audit, "logChange")
  const authorizer = Context.get(node.services, AccessControl).authorizer!
  const run = async (f: Fixture, trial: T) => {
    // The ACLs bypass the metadata log, so that any new entry there is an effect of the request.
    const acls = [...new Set(trial.grants)].map((grant) => aclOf(grant, f))
    for (const acl of acls) authorizer.add(acl)
    denials.mockClear()
    lines.mockClear()
    const { text, actual, expected } = await send(f, trial).finally(() => {
      for (const acl of acls) authorizer.remove(acl)
    })
    if (actual !== expected)
      expect.fail(`${JSON.stringify(trial)}: expected "${expected}", but got "${actual}": ${text}`)
    if (trial.lacks !== undefined && text.includes(SECRET)) expect.fail(`${JSON.stringify(trial)} reveals ${text}`)
    const name: string = Reflect.get(row, "api") ?? Reflect.get(row, "variant") ?? Reflect.get(row, "tag")
    const withholds = WITHHOLDS.test(`${name} ${Reflect.get(row, "variant")}`)
    const denied = denials.mock.calls.map(([, ...rest]) => rest)
    const isDenied = /AUTHORIZATION_FAILED|^403|^denied/.test(expected)
    // In old versions, this API responds to a denial with an empty list.
    if (!isDenied && name !== "DescribeLogDirs") expect(denied, JSON.stringify(trial)).toEqual([])
    if (isDenied && !(trial.lacks === "topic" && withholds)) expect(denied, JSON.stringify(trial)).not.toEqual([])
    const authors = lines.mock.calls
      .filter((line) => /(done|^ok|^in progress)$/.test(line[3]))
      .map(([who]) => who.principal.name)
    // A user has two credentials, and Kafka's protocol changes one per request.
    const count = changes === false || trial.lacks !== undefined ? 0 : /^(setPassword|deleteUser)$/i.test(name) ? 2 : 1
    if (changes !== undefined && !NOT_ADMINISTRATIVE.has(name) && !withholds)
      expect(authors, "the logged changes").toEqual(Array(count).fill("guest"))
  }
  const fixture = await prepare(node, given)
  const before = await fixture.state()
  for (const trial of trials) if (trial.lacks !== undefined) await run(fixture, trial)
  expect(await fixture.state(), "the state after the denied requests").toEqual(before)
  const [first, ...others] = trials.filter(({ lacks }) => lacks === undefined)
  await run(fixture, first!)
  if (changes) expect(await fixture.state(), "the state after an allowed request").not.toEqual(before)
  if (changes === false) expect(await fixture.state(), "the state after a plan").toEqual(before)
  for (const trial of others) await run(changes ? await prepare(node, given) : fixture, trial)
}

describe("the Kafka API", () => {
  // The first API is validated by its handler too, and the second only by its guard. The validators are made at the
  // start, and the mutants of that code meet only the first test of a file.
  it.each(["DeleteTopics", "DeleteGroups"])("validates %s with its permissions, and changes nothing", async (name) => {
    const row = KAFKA_ROWS.find(({ api }) => api === name)!
    const [api, apiVersion] = [apiNamed(row.api), versionsOf(row).at(-1)!]
    const f = await prepare(node, row.given)
    const writer = new Writer()
    codecOf(api.request, apiVersion).encode(writer, row.request(f, apiVersion))
    const request = { apiKey: api.key, apiVersion, body: Buffer.concat(writer.finish()) }
    const before = await f.state()
    using lines = vi.spyOn(Context.get(node.services, AccessControl).audit!, "logChange")
    expect(errorName((await node.guest("ValidateRequest", request)).rejectionCode)).toMatch(/AUTHORIZATION_FAILED$/)
    expect(await node.root("ValidateRequest", request)).toMatchObject({ errorCode: 0, rejectionCode: 0 })
    expect([await f.state(), lines.mock.calls]).toEqual([before, []])
  })

  it("has a row for every version of every API, except those that authenticate", async () => {
    const served = (await node.guest("ApiVersions", {}, 0)).apiKeys.map(
      ({ apiKey }) => apis.get(apiKey)!.name as ApiName
    )
    const hasRows = (api: ApiName) =>
      versionsOf({ api }).every((version) =>
        KAFKA_ROWS.some((row) => row.api === api && versionsOf(row).includes(version))
      )
    expect(served.filter((api) => !hasRows(api))).toEqual(["SaslHandshake", "SaslAuthenticate"])
    expect([...privateApis.values()].filter(({ name }) => !hasRows(name as ApiName))).toEqual([])
  })

  it("shows a user without ACLs no resource in response to an empty list, which can mean all", async () => {
    const f = await prepare(node, ["topic", "record", "offset", "producer", "transaction", "token"])
    const names = [f.topic, f.topicId, f.group, f.transaction, f.token]
    for (const api of new Set(KAFKA_ROWS.map((row) => row.api))) {
      if (apiNamed(api).changesState) continue
      for (const version of versionsOf({ api })) {
        const text = textOf(await node.guest(api, {}, version))
        expect(
          names.filter((name) => text.includes(name)),
          `${api} v${version}`
        ).toEqual([])
      }
    }
  })

  it("subscribes a member by a pattern only to the topics that it may describe", async () => {
    const [f, hidden] = [await prepare(node, ["topic"]), await prepare(node, ["topic"])]
    const acls = [aclOf("READ group", f), aclOf("DESCRIBE topic", f)]
    await Effect.runPromise(node.metadata.propose({ _tag: "CreateAcls", acls }))
    const subscription = { subscribedTopicNames: null, subscribedTopicRegex: `${f.topic}|${hidden.topic}` }
    await vi.waitFor(async () => {
      const { assignment } = await node.guest("ConsumerGroupHeartbeat", { ...f.consumerSubscription, ...subscription })
      expect(assignment?.topicPartitions.map(({ topicId }) => topicId)).toEqual([f.topicId])
    }, IN_TIME)
    await Effect.runPromise(node.metadata.propose({ _tag: "DeleteAcls", acls }))
  })

  it("adds no denied topic to a transaction", async () => {
    const f = await prepare(node, ["topic", "producer"])
    const acls = [aclOf("WRITE transaction", f)]
    await Effect.runPromise(node.metadata.propose({ _tag: "CreateAcls", acls }))
    const before = await f.state()
    const response = await node.guest("Produce", { ...f.produce(f.transactionalBatch), transactionalId: f.transaction })
    expect([errorsIn(response), await f.state()]).toEqual([["TOPIC_AUTHORIZATION_FAILED"], before])
    await Effect.runPromise(node.metadata.propose({ _tag: "DeleteAcls", acls }))
  })

  for (const row of KAFKA_ROWS) {
    it(titleOf(row.api, row), async () => {
      const { basic, single } = trialsOf(row.needs)
      const versions = versionsOf(row)
      const trials = versions.flatMap((version, at, all) =>
        [...basic, ...(at === all.length - 1 && !decidesOnRequest(row) ? single : [])].map((trial) => ({
          ...trial,
          version
        }))
      )
      await runTrials(row, trials, async (f, { lacks, version }) => {
        const response = await node.guest(row.api, row.request(f, version), version)
        const [text, errors] = [textOf(response), errorsIn(response).join()]
        row.after?.(f, response)
        if (row.lists === undefined || (lacks !== undefined && lacks === row.names))
          return { text, actual: errors, expected: (lacks ? denialOf(row, lacks) : row.allowed) ?? "" }
        return {
          text,
          actual: errors || (text.includes(row.lists(f)) ? "listed" : "hidden"),
          expected: lacks ? "hidden" : "listed"
        }
      })
    })
  }
})

describe("the schema registry", () => {
  it("has a row for every route", () => {
    const routes = ROUTES.map(({ method, pattern }) => `${method} /${pattern.join("/")}`)
    const hasRow = (route: string) =>
      REGISTRY_ROWS.some(({ line }) => new RegExp(`^${route.replaceAll("*", "[^/]+")}($|\\?)`).test(line))
    expect(routes.filter((route) => !hasRow(route))).toEqual([])
  })

  for (const row of REGISTRY_ROWS) {
    it(titleOf(row.line, row), async () => {
      expect(await node.registryAs().call(row.line)).toBe(401)
      await runTrials(row, Object.values(trialsOf(row.needs)).flat(), async (f, { lacks }) => {
        const line = row.line
          .replace("SUBJECT", f.subject)
          .replace("GUID", f.schema.guid)
          .replace("ID", String(f.schema.id))
        const { status, body: text } = await node.registryAs("guest").send(line, row.body?.(f))
        const success = row.lists && !text.includes(f.topic) ? "hidden" : "allowed"
        const actual = status === 200 ? success : `${status} ${JSON.parse(text).error_code}`
        return { text, actual, expected: lacks === undefined ? "allowed" : row.lists ? "hidden" : "403 40301" }
      })
    })
  }
})

describe("the admin API", () => {
  const CALLS = [...ADMIN_READS, ...ADMIN_POSTS]

  it("has a row for every call", () => expect(CALLS.toSorted()).toEqual([...AdminRpcs.requests.keys()].sort()))

  it("has a user's row for every call", () => expect(new Set(ADMIN_ROWS.map(({ tag }) => tag))).toEqual(new Set(CALLS)))

  for (const row of ADMIN_ROWS) {
    it(titleOf(row.tag, row), async () => {
      const { basic, single } = trialsOf(row.needs)
      // The row of a plan's call tries the single permissions.
      await runTrials(
        row,
        row.variant || isDecidedByNeeds(row) ? basic : [...basic, ...single],
        async (f, { lacks }) => {
          const { status, body: text } = await node.adminAs("guest").send(`POST /api/${row.tag}`, row.input(f))
          const expected = lacks === undefined ? "allowed" : row.lists ? "hidden" : `denied on ${lacks}`
          const named = /"Forbidden".*the permission (?:\S+ on the|to read one of its) (transaction|subject|\w+)/.exec(
            text
          )?.[1]
          if (status === 403 || named !== undefined) return { text, expected, actual: `denied on ${named}` }
          const isAllowed = row.allowed === undefined ? status === 200 : text.includes(row.allowed)
          const success = row.lists && !text.includes(row.lists(f)) ? "hidden" : "allowed"
          return { text, expected, actual: isAllowed ? success : String(status) }
        }
      )
    })
  }

  for (const kind of ["cluster", "topic", "group", "subject", "transactionalId"] as const) {
    const resource = kind === "transactionalId" ? "transaction" : kind
    // These rows stop before the queue's own checks, or describe a dry run or another kind of resource.
    const isComparable = ({ tag, needs }: (typeof ADMIN_ROWS)[number]) =>
      OFFERED[kind].includes(tag) && needs.join().includes(resource) && needs.join() !== "DESCRIBE group"
    it(`offers exactly the allowed calls on a ${kind}`, async () => {
      for (const { tag, needs } of ADMIN_ROWS.filter(isComparable)) {
        // The user chooses the topics of a reset later.
        const { basic, single } = trialsOf(tag === "ResetGroup" ? needs.slice(0, 1) : needs)
        await runTrials({ given: [] }, kind === "subject" ? [...basic, ...single] : basic, async (f, { lacks }) => {
          const { body: text } = await node.adminAs("guest").send("POST /api/AllowedCalls", { kind, name: f[resource] })
          return { text, actual: text.includes(`"${tag}"`) ? tag : "none", expected: lacks ? "none" : tag }
        })
      }
    })
  }

  adminUserCases(() => node)

  it.each(CALLS)("%s needs the admin key or a user", async (tag) => {
    const [scraper, wrong, right] = [
      node.adminWith(`Bearer ${METRICS_KEY}`),
      node.adminWith("Bearer wrong"),
      node.adminWith(`Bearer ${ADMIN_KEY}`)
    ]
    const missing = { status: 401, body: expect.stringContaining("requires its admin key") }
    expect(await node.adminWith("").send(`GET /api/${tag}`)).toEqual(missing)
    expect(await scraper.send("POST /rpc", { _tag: "Request", id: "1", tag, payload: {}, headers: [] })).toEqual({
      status: 401,
      body: expect.stringContaining("opens only /metrics")
    })
    expect(await wrong.send(`POST /api/${tag}`, {})).toEqual({
      status: 401,
      body: expect.stringContaining("not the admin key")
    })
    // A malformed body shows that the request passes the guard, without running the call.
    expect(await right.send(`POST /api/${tag}`, Buffer.from("{"))).toEqual({
      status: 400,
      body: expect.stringContaining("JSON")
    })
    if (ADMIN_POSTS.includes(tag))
      expect(await right.send(`GET /api/${tag}`)).toEqual({ status: 405, body: expect.stringContaining("POST") })
  })
})

describe("other settings", portCases)
