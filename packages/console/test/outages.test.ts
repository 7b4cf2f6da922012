/** The console says only what it knows, and acts only once, while calls, producers, partitions and nodes fail. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { connectQueue, RejectJob } from "@chronik-effect/queue/index.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import type { Browser, Page, Route } from "playwright-core"
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest"
import { Peer } from "../../../test/support/raw/Peer.ts"
import { createTopic } from "../../../test/support/raw/Requests.ts"
import { TransactionClient } from "../../../test/support/raw/TransactionClient.ts"
import { expectAccessible, openBrowser, openPage } from "./Browser.ts"
import { applyPlan } from "./ChangeCases.ts"

let cluster: Awaited<ReturnType<typeof startCluster>>
let admin: typeof cluster.adminClient
let browser: Browser
let page: Page
let loads = 0

/** A new query loads the console afresh. */
const open = (route: string) => page.goto(`http://${cluster.node(1).admin}/?${loads++}#/${route}`)
const button = (name: string) => page.getByRole("button", { name, exact: true })
const expectTexts = (selector: string, texts: ReadonlyArray<unknown>): Promise<void> =>
  expect.poll(() => page.locator(selector).allTextContents()).toEqual(texts)

/** Moves the page's clock until the text appears. */
const skipTo = (text: string, stepMs: number): Promise<void> =>
  expect.poll(() => page.clock.fastForward(stepMs).then(() => page.getByText(text).count())).toBeGreaterThan(0)

/** Leaves a transaction open in a new topic. A producer of protocol 1 does not tell its coordinator, so that one hangs. */
async function abandon(id: string, generation: 1 | 2): Promise<void> {
  const peers = await Promise.all(cluster.bootstrap.split(",").map((one) => Peer.connect(Number(one.split(":")[1]))))
  try {
    const topic = await createTopic(peers[0]!, id)
    for (const [at, peer] of peers.entries()) {
      await cluster.moveLeader(id, 0, at + 1)
      const producer = new TransactionClient(peer, id, generation)
      if ((await producer.initialize(900_000)) === ErrorCode.NOT_COORDINATOR) continue
      await expect.poll(() => producer.initialize(900_000)).toBe(ErrorCode.NONE)
      return expect(await producer.send(topic, "a record")).toBe(ErrorCode.NONE)
    }
    expect.unreachable("No node coordinates the transaction.")
  } finally {
    for (const peer of peers) peer.end()
  }
}

async function marksOldData(): Promise<void> {
  await open("cluster")
  await page.locator("h1.well").waitFor()
  await page.route("**/api/*", () => {})
  await skipTo("This page shows old data, from", 11_000)
  await expectTexts("h1:not(.well)", ["The cluster's state is unknown"])
  await expectAccessible(page)
  await page.unrouteAll()
  await expect.poll(() => page.clock.fastForward(31_000).then(() => page.locator("h1.well").count())).toBe(1)
  await expectTexts(".old-data", [])
}

async function refreshesConfigs(): Promise<void> {
  await admin.createTopic({ topic: "tuned" })
  await open("topics/tuned/configs")
  await button("Change retention.ms").waitFor()
  await admin.alterConfigs({ kind: "topic", name: "tuned", set: { "retention.ms": "30d" } })
  await page.getByText("30 days").waitFor()
  await page.route("**/api/Configs", (route) => route.abort())
  await skipTo("This page shows old data, from", 5_000)
}

const DEAD_KEYS = '[aria-label="Dead jobs"] .key'
const retry = (key: string) => page.getByRole("row", { name: key }).getByRole("button", { name: "Retry" })

async function bury(group: string, keys: ReadonlyArray<string>): Promise<void> {
  await using queue = await connectQueue({ brokers: [cluster.bootstrap] })
  let ended = 0
  await admin.createTopic({ topic: group, partitions: 1 })
  const reject = () => Promise.reject(new RejectJob("No such mailbox"))
  await queue.work(group, reject, { onError: () => {}, onAcknowledged: () => ended++ })
  for (const [at, key] of keys.entries()) {
    await queue.send(group, "a job", { key })
    await expect.poll(() => ended, { interval: 5 }).toBe(at + 1)
  }
  await open(`groups/${group}`)
  await expectTexts(DEAD_KEYS, keys)
}

async function retriesOnce(): Promise<void> {
  await bury("mails", ["job-a", "job-b", "job-c", "job-d", "job-e"])
  await page.getByText("“Dead letters” above is a running total.").waitFor()
  await retry("job-a").hover()
  const { x, y, width, height } = (await retry("job-a").boundingBox())!
  // While the page's timers stand still, the second click is a part of the double click, however slow the host is.
  await page.clock.pauseAt((await page.evaluate<number>("Date.now()")) + 2_000)
  const redrives: Array<Route> = []
  await page.route("**/api/Redrive", (route) => route.continue().then(() => void redrives.push(route)))
  await page.mouse.click(x + width / 2, y + height / 2)
  await expect.poll(() => page.clock.runFor(20).then(() => retry("job-a").count()), { interval: 200 }).toBe(0)
  const next = (await retry("job-b").boundingBox())!
  await page.mouse.click(next.x + width / 2, next.y + height / 2)
  await page.clock.resume()
  await page.getByText("1 job will run again.").waitFor()
  expect([next.x, next.y]).toEqual([x, y])
  await expectTexts('[aria-label="Dead jobs"] [aria-disabled=true]', [])
  expect(redrives).toHaveLength(1)
}

async function reportsOutcomes(): Promise<void> {
  const alerts = '[aria-label="Dead jobs"] [role=alert]'
  await page.route("**/api/Redrive", (route) => route.fetch().then(() => route.abort()), { times: 1 })
  await retry("job-b").click()
  await expectTexts(alerts, [
    expect.stringMatching(/may or may not have been made\. Check that before you try again\.$/)
  ])
  await expectTexts(".outcome", [""])
  await expectTexts(DEAD_KEYS, ["job-c", "job-d", "job-e"])

  const sent: Array<string> = []
  await page.route("**/api/*", (route) => route.abort().then(() => void sent.push(route.request().url())))
  await skipTo("This page shows old data", 2_000)
  await retry("job-c").click()
  await expectTexts(alerts, [expect.stringMatching(/The change was not sent\.$/)])
  expect(sent.filter((url) => url.endsWith("Redrive"))).toEqual([])
  await page.unrouteAll()

  await page.getByRole("row", { name: "job-e" }).getByRole("button", { name: "Discard" }).click()
  await applyPlan({ page })
  await expectTexts("[role=alert]", [])
}

async function tellsFailureFromRejection(): Promise<void> {
  const uncertain = " The change may or may not have been made. Check that before you try again."
  for (const [_tag, status, note] of [
    ["Unavailable", 503, uncertain],
    ["Defect", 500, uncertain],
    ["Forbidden", 403, ""]
  ] as const) {
    const json = { _tag, message: `${_tag}.` }
    await page.route("**/api/Redrive", (route) => route.fulfill({ status, json }), { times: 1 })
    await retry("job-c").click()
    await expectTexts('[aria-label="Dead jobs"] [role=alert]', [json.message + note])
  }
}

async function abortsOpenTransaction(): Promise<void> {
  await abandon("crashed", 2)
  await open("transactions")
  await expectTexts('tr:has(a:text-is("crashed")) td', [
    "crashed",
    "Ongoing ",
    expect.anything(),
    expect.stringMatching(/\ds$/),
    "Abort"
  ])
  await page.getByRole("link", { name: "crashed" }).click()
  await page.locator(".facts").getByText("Open for").waitFor()
  await button("Abort the transaction of crashed").click()
  await page.getByText("Its records in crashed-0, from offset 0, will be discarded.").waitFor()
  await page.getByText("it will be fenced").waitFor()
  await applyPlan({ page })
  expect(await admin.transaction({ transactionalId: "crashed" })).toMatchObject({ state: "CompleteAbort" })
  await button("Abort the transaction of crashed").waitFor({ state: "detached" })
}

/** The partition of the topic "thirds" whose only replica is on this node. */
const thirdOn = (node: number): number => [0, 1, 2].find((at) => cluster.leaderOf("thirds", at) === node)!
let leaderless: string

async function resetsAllPartitions(): Promise<void> {
  const [group, topic] = ["partial", "thirds"]
  await admin.createTopic({ topic, partitions: 3, replicationFactor: 1 })
  await admin.resetGroup({ group, to: "latest", topics: [{ topic, partitions: [0] }] })
  await open(`groups/${group}`)
  await button("Reset").click()
  await expectTexts(
    ".plan li",
    [0, 1, 2].map((partition) => expect.stringContaining(`In thirds-${partition},`))
  )
  await applyPlan({ page })
  expect((await admin.group({ group })).positions).toHaveLength(3)
}

async function resetsWithoutOffsets(): Promise<void> {
  const json = { ...(await admin.group({ group: "partial" })), group: "fresh", positions: [] }
  await page.route("**/api/Group", (route) => route.fulfill({ json }))
  await open("groups/fresh")
  await button("Reset").click()
  await page.getByText("Group fresh has no offsets, and no topic was named.").waitFor()
  await page.getByLabel("Topic", { exact: true }).selectOption("thirds")
  await expect.poll(() => page.locator(".plan li").count()).toBe(3)
}

async function survivesLeaderlessPartition(): Promise<void> {
  await abandon("lost", 1)
  leaderless = `thirds-${thirdOn(3)}`
  await cluster.kill(3)
  await open("transactions")
  await page.getByText("no transaction has been hanging for 15 minutes or longer").waitFor()
  await page.getByLabel("Minimum idle time").selectOption("0")
  await button("Abort the transaction at offset 0 of lost-0").waitFor()
  await page.getByText(`Could not check ${leaderless}, because no leader responded.`).waitFor()
}

async function explainsSlowPlan(): Promise<void> {
  await open("groups/partial")
  await button("Reset").click()
  await page.getByRole("dialog").getByText(`1 partition has no leader: ${leaderless}.`).waitFor()
  await page.getByLabel("Partition", { exact: true }).selectOption(`${thirdOn(1)}`)
  await expectTexts(".plan li", [expect.stringContaining(`In thirds-${thirdOn(1)},`)])
}

async function showsLostQuorum(): Promise<void> {
  await cluster.kill(2)
  await open("cluster")
  await page.getByRole("heading", { name: "This node has no contact with a controller" }).waitFor()
  const cells = ["up, without a controller", "–", "unknown", "–", "unknown", "–"]
  await expectTexts('section:has(> h2:text-is("Nodes")) tbody td:is(:nth-child(3), :nth-child(4))', cells)
}

// The cases build on each other, and the last ones stop nodes.
describe("the console in an outage", { tags: ["chromium"], timeout: 120_000 }, () => {
  beforeAll(async () => {
    const config = { "default.replication.factor": 3, "transaction.partition.verification.enable": false }
    cluster = await startCluster({ nodes: 3, adminPort: 0, config, waitTimeout: "90 seconds" })
    admin = cluster.adminClient
    browser = await openBrowser()
    page = (await openPage(browser, "about:blank")).page
    await page.clock.install()
  }, 120_000)
  afterEach(() => page.unrouteAll({ behavior: "ignoreErrors" }))
  afterAll(async () => {
    await browser?.close()
    await cluster?.close()
  })
  it("marks the data of a frozen node as old, until the node responds again", marksOldData)
  it("refreshes configs, and marks them as old if only their call fails", refreshesConfigs)
  it("retries one dead job for a slow double click, although the next row takes its place", retriesOnce)
  it("says whether a failed action may have been done, until the next action", reportsOutcomes)
  it(
    "says that a change may have been made if the node has failed, but not if it has rejected it",
    tellsFailureFromRejection
  )
  it("shows the age of a crashed producer's transaction, and aborts it", abortsOpenTransaction)
  it("resets all partitions of a group that has committed in one", resetsAllPartitions)
  it("offers all topics for the reset of a group without offsets", resetsWithoutOffsets)
  it(
    "names the age of its search, and lists a hanging transaction beside a leaderless partition",
    survivesLeaderlessPartition
  )
  it("says which leaderless partition a reset waits for, and resets another", explainsSlowPlan)
  it("shows a node without a quorum as up, and the others as unknown", showsLostQuorum)
})
