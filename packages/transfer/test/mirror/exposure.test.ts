/** A mirror opens no topic that its source protects, and overlooks no registry. */
import type { BrokerOptions } from "@chronik-effect/testkit/index.ts"
import { expect, it, onTestFinished } from "vitest"
import { exposureFollower } from "../../src/mirror/settings/Exposure.ts"
import { contents, expectSame, startMirror, write } from "./Commands.ts"
import { fails, operatorOf, succeeds } from "./Operator.ts"
import { startPair } from "./Pair.ts"

const CLOSED = { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" }
const OPENED = { ...CLOSED, "allow.everyone.if.no.acl.found": true }
const CONFIGS = { none: {}, closed: CLOSED, opened: OPENED }

const start = async (source: BrokerOptions, target: BrokerOptions) => {
  const pair = await startPair({ source: { ...source, topics: ["news", "salaries"] }, target })
  onTestFinished(pair.close)
  const operator = operatorOf(pair)
  const problems = async (...flags: Array<string>) =>
    (await operator.plan(...flags)).findings.filter(({ level }) => level === "problem").map(({ reason }) => reason)
  return { ...operator, pair, problems }
}

it.for([
  ["closed", "none", ["news", "salaries"]],
  ["opened", "none", ["salaries"]],
  ["closed", "opened", ["news"]],
  ["opened", "opened", []],
  ["closed", "closed", []]
] as const)("if the source is %s and the target's authorizer is %s, the plan rejects %j", async ([from, to, names]) => {
  const { atSource, problems } = await start({ config: CONFIGS[from] }, { config: CONFIGS[to] })
  await atSource("acl add hr read --topic salaries --yes")
  expect(await problems()).toMatchObject(names.length === 0 ? [] : [{ _tag: "topics-exposed", names }])
  expect(await problems("--skip", "acls")).toEqual([])
})

it("takes a topic for exposed if only an ACL that is not copied protects it", async () => {
  const { pair, problems } = await start({ config: OPENED }, { config: OPENED })
  await pair.source.adminClient.createAcls({
    acls: [{ principal: "Group:hr", operation: "read", resourceType: "topic", resourceName: "salaries" }]
  })
  expect(await problems()).toMatchObject([{ _tag: "topics-exposed", names: ["salaries"] }])
})

it("takes an ACL in the target for the protection of its own topic only", async () => {
  const { pair, problems } = await start({ config: CLOSED }, { config: OPENED })
  await pair.target.adminClient.createAcls({
    acls: [{ principal: "User:hr", operation: "read", resourceType: "topic", resourceName: "salaries" }]
  })
  expect(await problems()).toMatchObject([{ _tag: "topics-exposed", names: ["news"] }])
})

it("takes every topic for protected if the source does not show its ACLs", async () => {
  const { pair, problems } = await start({ config: CLOSED }, {})
  pair.source.faults.on("DescribeAcls").error("CLUSTER_AUTHORIZATION_FAILED")
  expect(await problems()).toContainEqual({ _tag: "topics-exposed", hasAuthorizer: false, names: ["news", "salaries"] })
})

it("copies no record of an exposed topic, and cuts it over only with --skip acls", async () => {
  const { pair, atSource, mirror, cutover } = await start({ config: OPENED }, {})
  await mirror()
  await atSource("acl add hr read --topic salaries --yes")
  for (const topic of ["salaries", "news"]) await write(pair.source, topic, "a")
  const opened = await pair.open()
  await using running = startMirror(opened, { followers: [exposureFollower(opened)] })
  await running.reported(/every client read them: salaries/)
  await expectSame(pair, "news")
  expect(await fails(cutover())).toContain("topics-exposed")
  expect((await contents(pair.target, "salaries")).records).toEqual([])
  await succeeds(cutover("--skip", "acls"))
  await expectSame(pair, "salaries")
})

it.for(["at the start", "later"])("copies no record of a topic that appears %s, until it is checked", async (when) => {
  const { pair, atSource } = await start({ config: OPENED }, {})
  await atSource("acl add hr read --topic secret --yes")
  const addSecret = async () => {
    await atSource("topic create secret")
    await write(pair.source, "secret", "a")
  }
  const block = () => pair.target.faults.on("DescribeAcls").error("UNKNOWN_SERVER_ERROR")
  const opened = await pair.open()
  let fault = when === "later" ? undefined : block()
  if (fault) await addSecret()
  await using running = startMirror(opened, { followers: [exposureFollower(opened)] })
  if (fault === undefined) {
    await running.caughtUp()
    fault = block()
    await addSecret()
  }
  await running.until({ topics: 3 })
  const { hits } = fault
  await expect.poll(() => fault.hits).toBeGreaterThan(hits + 3)
  fault.remove()
  await running.reported(/every client read them: secret/)
  expect((await contents(pair.target, "secret")).records).toEqual([])
})

it("does not start without the source's schemas, if the target has a registry of its own", async () => {
  const { pair, problems } = await start({}, { schemaRegistry: true })
  await operatorOf(pair).atSource("topic create _schemas --config cleanup.policy=compact")
  expect(await problems()).toEqual([{ _tag: "registry-overlooked" }])
  expect(await problems("--skip", "schemas")).toEqual([])
})
