/** The console renders a bounded number of rows for 10,000 topics and 10,000 groups. */
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import { Effect } from "effect"
import { Kafka, logLevel } from "kafkajs"
import type { Page } from "playwright-core"
import { expect, it } from "vitest"
import { ANY_PORT, startNode } from "../../../test/support/Site.ts"
import { openBrowser, openPage, urlOf } from "./Browser.ts"

const MANY = 10_000
const ROWS_MAX = 500

const names = (prefix: string) => Array.from({ length: MANY }, (_, i) => `${prefix}-${String(i).padStart(5, "0")}`)

async function fill(node: RunningNode): Promise<void> {
  const admin = new Kafka({ brokers: [node.bootstrap], logLevel: logLevel.NOTHING, requestTimeout: 100_000 }).admin()
  await admin.connect()
  await admin.createTopics({ topics: names("topic").map((topic) => ({ topic })), timeout: 100_000 })
  await admin.disconnect()
  const offsets = [{ topic: "topic-00000", partition: 0, offset: 0 }]
  const commitAll = Effect.flatMap(makeKafkaClient({ bootstrap: node.bootstrap }), (client) =>
    Effect.forEach(names("group"), (group) => setGroupOffsets(client, group, offsets), {
      concurrency: 100,
      discard: true
    })
  )
  await Effect.runPromise(Effect.scoped(commitAll))
}

/** Opens a list by its key, and searches it for a row that is not rendered yet. */
async function openAndSearch(page: Page, key: string, first: string, last: string): Promise<void> {
  await page.keyboard.press(key)
  await page.getByRole("link", { name: first, exact: true }).waitFor()
  expect(await page.locator("tr").count()).toBeLessThan(ROWS_MAX)
  await page.keyboard.press("/")
  await page.keyboard.insertText(last)
  await page.getByRole("link", { name: last, exact: true }).waitFor()
  await page.keyboard.press("Escape")
}

it("opens and searches among 10,000 topics and 10,000 groups", { tags: ["full", "chromium"] }, async () => {
  const node = await startNode({ admin: ANY_PORT })
  const browser = await openBrowser()
  try {
    await fill(node)
    const { page } = await openPage(browser, urlOf(node))
    await page.getByText("10,001 topics").waitFor()
    await openAndSearch(page, "2", "topic-00001", "topic-09999")
    await page.getByRole("row", { name: "topic-09999 0 1 1" }).waitFor()
    await openAndSearch(page, "3", "group-00001", "group-09999")
    await page.goto(`${urlOf(node)}#/topics/topic-00000/consumers`)
    await page.getByText("10,000 groups").waitFor()
  } finally {
    await browser.close()
    await node.close()
  }
})
