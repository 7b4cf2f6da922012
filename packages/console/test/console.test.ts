/** The web console in a real browser, against a real node. */

import { createServer, type Server } from "node:http"
import type { AddressInfo } from "node:net"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import { Kafka, logLevel } from "kafkajs"
import type { Browser, Route } from "playwright-core"
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from "vitest"
import { ANY_PORT, startNode } from "../../../test/support/Site.ts"
import { accessCases } from "./AccessCases.ts"
import { MARKUP, openBrowser, openPage, Session, urlOf, type WatchedPage } from "./Browser.ts"
import { applyPlan, changeCases } from "./ChangeCases.ts"
import { recordCases } from "./RecordCases.ts"
import { schemaCases } from "./SchemaCases.ts"
import { shareCases } from "./ShareCases.ts"
import { signInCases } from "./SignInCases.ts"
import { wayCases } from "./WayCases.ts"

const KEY = "s3cret"

/** Consumes a whole topic, and then leaves the group. */
async function consume(node: RunningNode, groupId: string, topic: string, records: number): Promise<void> {
  const consumer = new Kafka({ brokers: [node.bootstrap], logLevel: logLevel.NOTHING }).consumer({ groupId })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  let seen = 0
  await new Promise<void>((done, failed) => {
    consumer.run({ eachMessage: async () => void (++seen === records && done()) }).catch(failed)
  })
  await consumer.stop()
  await consumer.disconnect()
}

describe("the console", { tags: ["chromium"], timeout: 120_000 }, () => {
  let node: RunningNode
  let browser: Browser
  beforeAll(async () => {
    node = await startNode({ admin: ANY_PORT })
    browser = await openBrowser()
  }, 120_000)
  afterAll(async () => {
    await browser?.close()
    await node?.close()
  })

  /** An open console keeps polling, so the tab closes with its test. */
  async function openTab(url: string): Promise<WatchedPage> {
    const tab = await openPage(browser, url)
    onTestFinished(() => tab.page.close())
    return tab
  }

  it("creates a topic, writes and tails records, shows a trace, and resets a group", async () => {
    const { page, errors, requestedUrls } = await openTab(urlOf(node))
    await page.getByRole("heading", { name: "Ready for the first topic" }).waitFor()
    expect(await page.getByText("does not cover consumers").getByRole("link").getAttribute("href")).toBe("#/groups")

    await page.keyboard.press("2")
    await page.getByRole("button", { name: "New topic" }).click()
    await page.getByLabel("Name").fill("orders")
    await page.getByLabel("Partitions").fill("2")
    // A check that overlaps with the creation is rejected, and the browser logs that.
    await page.locator("dialog [aria-busy=false]").waitFor({ state: "attached" })
    await page.keyboard.press("Control+Enter")
    await page.getByRole("heading", { name: "orders" }).waitFor()
    await page.getByText("No records yet").waitFor()

    await page.getByRole("button", { name: "Produce" }).click()
    await page.getByLabel("Key", { exact: true }).fill("k1")
    await page.getByLabel("Value", { exact: true }).fill(MARKUP)
    await page.getByRole("button", { name: "Send" }).click()
    await page.getByText(/^Committed at offset 0 of partition \d\.$/).waitFor()
    await page.keyboard.press("Escape")
    // The record arrives through the live tail, and is rendered as text.
    const row = page.locator(".records li")
    await row.waitFor()
    expect(await row.locator(".value").textContent()).toBe(MARKUP)
    expect(await row.locator("img, b").count()).toBe(0)
    await row.getByRole("button").click()
    expect(await row.locator("pre").textContent()).toBe(MARKUP)

    await page.keyboard.press("4")
    await page.getByLabel("API").selectOption("Produce")
    const trace = page.locator(".traces li", { has: page.locator(".api", { hasText: "Produce" }) }).first()
    expect(await trace.locator(".who").innerText()).toBe("orders · chronik-effect-admin")
    await trace.getByRole("button").click()
    // Each stage has its own bar.
    await trace.locator(".waterfall .stage").nth(2).waitFor()
    expect(await trace.locator(".whole").innerText()).toContain("orders-")
    await page.getByLabel("Show").selectOption("in-flight")
    await page.getByText("No requests are waiting.").waitFor()

    await consume(node, "billing", "orders", 1)
    await page.keyboard.press("3")
    await page.getByRole("link", { name: "billing" }).click()
    await page.getByRole("heading", { name: "No lag" }).waitFor()
    await page.getByRole("button", { name: "Reset" }).click()
    const dialog = page.getByRole("dialog")
    await applyPlan({ page })
    await page.getByRole("heading", { name: "Lag: up to 1 record" }).waitFor()
    await page.getByText(/^The oldest unread record is at least \d/).waitFor()

    await page.goto(`${urlOf(node)}#/topics/orders/partitions`)
    await page.getByRole("button", { name: "Add partitions" }).click()
    await applyPlan({ page })
    await page.getByText("3 partitions, up to 1 record").waitFor()
    await page.getByRole("button", { name: "Delete records" }).click()
    await dialog.getByLabel("Partition").fill(String(partitionOfKey(Buffer.from("k1"), 2)))
    await dialog.getByLabel("Before offset").fill("1")
    await applyPlan({ page })
    await page.getByText("3 partitions, up to 0 records").waitFor()

    expect(errors).toEqual([])
    expect(requestedUrls.filter((url) => !url.startsWith(urlOf(node)))).toEqual([])
    expect(await page.title()).toBe("chronik-effect")
  })

  it("shows every page without errors", async () => {
    const { page, errors } = await openTab(urlOf(node))
    const pages = [
      ["cluster", "Nodes"],
      ["topics/orders/partitions", "orders"],
      ["topics/orders/configs", "orders"],
      ["fibers", "Fibers"],
      ["configs", "Configs"]
    ] as const
    for (const [place, heading] of pages) {
      await page.goto(`${urlOf(node)}#/${place}`)
      await page.getByRole("heading", { name: heading, exact: true }).waitFor()
      await page.locator("main :is(td, .fiber)").first().waitFor()
    }
    expect(errors).toEqual([])
  })

  it("explains what to do on a node without a schema registry or an authorizer", async () => {
    const session = new Session(node, await openTab(urlOf(node)))
    const framed = { value: "AAAAAAcCYQ==", base64: ["value"], partition: 0 }
    await session.call("Produce", { topic: "orders", records: [framed] })
    const page = await session.open("schemas")
    await page.getByText("chronik-effect serve --schema-registry").waitFor()
    await page.keyboard.press("9")
    await page.getByText("authorizer.class.name=standard").waitFor()
    await session.open("topics", "orders")
    await page.getByRole("button", { name: "00 00 00 00 07 02 61" }).click()
    await page.getByText("The value may use schema 7, but this node has no schema registry.").waitFor()
  })

  describe("with a schema registry and an authorizer", () => {
    let session: Session
    beforeAll(async () => {
      const config = {
        "schema.registry.enable": "true",
        "schema.registry.port": "0",
        "authorizer.class.name": "standard",
        "super.users": "User:ANONYMOUS",
        // Without verification, a producer can start a transaction that its coordinator does not know.
        "transaction.partition.verification.enable": "false"
      }
      const full = await startNode({ admin: ANY_PORT, config })
      session = new Session(full, await openPage(browser, urlOf(full)))
      await session.page.context().grantPermissions(["clipboard-read", "clipboard-write"])
    })
    afterEach(async () => {
      // Chromium logs each rejected call, and the tests check those in the page.
      expect(session.errors.filter((error) => !error.includes("status of 400"))).toEqual([])
      await session.expectNoMarkup()
    })
    afterAll(async () => {
      await session?.page.close()
      await session?.node.close()
    })
    recordCases(() => session)
    schemaCases(() => session)
    shareCases(() => session)
    wayCases(() => session)
    accessCases(() => session)
    changeCases(() => session)
  })

  describe("with users", () => signInCases(() => browser))

  it("does not show the previous filter's requests while it loads the new ones", async () => {
    const { page } = await openTab(`${urlOf(node)}#/requests`)
    await page.locator(".traces li").first().waitFor()
    const held = Promise.withResolvers<Route>()
    await page.route("**/api/ClusterTraces", (route) =>
      route.request().postDataJSON().api === "Produce" ? held.resolve(route) : route.continue()
    )
    await page.getByLabel("API").selectOption("Produce")
    const request = await held.promise
    expect(await page.locator(".traces li").count()).toBe(0)
    await request.continue()
    expect(await page.locator(".traces .api").first().textContent()).toBe("Produce")
  })

  it("keeps the chosen requests after a reload, and says what the nodes no longer keep", async () => {
    const { page } = await openTab(`${urlOf(node)}#/requests`)
    await page.getByLabel("Show").selectOption("failed")
    await page.getByLabel("API").selectOption("Produce")
    const problem = "Node 1 no longer keeps all failed requests from before 14:02:31 UTC."
    await page.route("**/api/ClusterTraces", async (route) => {
      const gaps = [{ node: 1, reason: "dropped", beforeMs: 0, latencyMsMax: null, problem }]
      await route.fulfill({ json: { ...(await (await route.fetch()).json()), gaps } })
    })
    await page.reload()
    await page.getByText(problem).waitFor()
    expect([await page.getByLabel("Show").inputValue(), await page.getByLabel("API").inputValue()]).toEqual([
      "failed",
      "Produce"
    ])
    await page.unrouteAll({ behavior: "ignoreErrors" })
  })

  it("distinguishes a hidden config from an unset one", async () => {
    const config = { "ssl.key.password": KEY }
    const configured = await startNode({ admin: ANY_PORT, config })
    try {
      const { page } = await openTab(`${urlOf(configured)}#/configs`)
      const shown = (name: string) => page.locator(`td:text-is("${name}") + td`).textContent()
      expect(await shown("ssl.key.password")).toBe("(hidden)")
      expect(await shown("ssl.keystore.password")).toBe("(not set)")
      expect(await shown("broker.rack")).toBe("(not set)")
    } finally {
      await configured.close()
    }
  })

  it("rejects requests from a page of another origin", async () => {
    const foreign = await serve("<!doctype html><title>foreign</title>")
    const { page } = await openTab(`http://localhost:${(foreign.address() as AddressInfo).port}/`)
    const attempts = await page.evaluate(async (url) => {
      const outcome = (request: Promise<Response>) =>
        request.then(
          async (response) => `${response.type} ${response.status} ${await response.text()}`,
          (error: unknown) => String(error)
        )
      const payload = JSON.stringify({ topic: "planted" })
      return Promise.all([
        outcome(fetch(`${url}api/Status`)),
        outcome(fetch(`${url}api/CreateTopic`, { method: "POST", body: payload, mode: "no-cors" })),
        outcome(
          fetch(`${url}api/CreateTopic`, {
            method: "POST",
            body: payload,
            headers: { "content-type": "application/json" }
          })
        )
      ])
    }, urlOf(node))
    // The browser hides the responses from the page, and the node did nothing.
    expect(attempts).toEqual(["TypeError: Failed to fetch", "opaque 0 ", "TypeError: Failed to fetch"])
    const topics = await fetch(`${urlOf(node)}api/Topics?search=planted`)
    expect(await topics.json()).toEqual({ topics: [], leftOut: 0 })
    foreign.close()
  })

  it("asks for the admin key if the node has one", async () => {
    const locked = await startNode({ admin: { ...ANY_PORT, key: new TextEncoder().encode(KEY) } })
    const { page } = await openTab(urlOf(locked))
    await page.getByLabel("Admin key").fill("wrong")
    await page.getByRole("button", { name: "Open" }).click()
    await page.getByText("This is not the admin key of this node.").waitFor()
    await page.getByLabel("Admin key").fill(KEY)
    await page.getByRole("button", { name: "Open" }).click()
    await page.getByRole("heading", { name: "Ready for the first topic" }).waitFor()
    await locked.close()
    await page.getByText("This node is not responding.").first().waitFor()
  })
})

const serve = (html: string): Promise<Server> =>
  new Promise((listening) => {
    const server = createServer((_, response) => response.setHeader("content-type", "text/html").end(html))
    server.listen(0, "127.0.0.1", () => listening(server))
  })
