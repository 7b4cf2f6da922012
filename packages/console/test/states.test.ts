/** The pages of groups show the state that a real client provokes, with its cause and its remedy. */

import { type Broker, startBroker } from "@chronik-effect/testkit/index.ts"
import type { Page } from "playwright-core"
import { beforeAll, describe, expect, it } from "vitest"
import { Application, SCENES, type Stage, stageScenes } from "../../cli/test/commands/group/StateScenes.ts"
import { expectAccessible, openBrowser, openPage } from "./Browser.ts"
import { applyPlan } from "./ChangeCases.ts"

describe("the pages of groups", { tags: ["chromium"] }, () => {
  let broker: Broker
  let stage: Stage
  let page: Page
  let errors: ReadonlyArray<unknown>
  beforeAll(async () => {
    await using stack = new AsyncDisposableStack()
    broker = stack.use(await startBroker({ adminPort: 0, waitTimeout: "90 seconds" }))
    stage = stack.use(await stageScenes(broker))
    ;({ page, errors } = await openPage(stack.use(await openBrowser()), `http://${broker.admin}/`))
    const kept = stack.move()
    return () => kept.disposeAsync()
  }, 120_000)
  const textsOf = (selector: string) => page.locator(selector).allTextContents()
  const open = (group: string) => page.goto(`http://${broker.admin}/#/groups/${group}`)

  it("show each state on the group's page and in the list", async () => {
    for (const { name, label, cause, remedy } of SCENES) {
      await page.goto(`http://${broker.admin}/#/groups/${name}`)
      const look = async () => {
        stage.step()
        const [state] = await textsOf(`tr:has(a:text-is("${name}-0")) td:nth-child(2)`)
        return { state, lines: await textsOf('.causes p, section:has(h2:has-text("lag")) p.warn') }
      }
      const lines = [cause && expect.stringMatching(cause), remedy && expect.stringContaining(remedy)].filter(Boolean)
      await expect.poll(look, { timeout: 60_000 }).toEqual({ state: label, lines })
      if (name === "ledger") await expectAccessible(page)
      if (name === "mailer") expect(await textsOf("h2")).toContain("Lag: unknown")
    }
    await page.goto(`http://${broker.admin}/#/groups`)
    const listed = async () => {
      stage.step()
      return textsOf("tbody td:nth-child(4)")
    }
    await expect.poll(listed).toEqual(SCENES.toSorted((a, b) => a.name.localeCompare(b.name)).map(({ label }) => label))
    await page.getByRole("row", { name: "mailer Stable classic no commit unknown" }).waitFor()
    expect(errors).toEqual([])
  })

  it("link a blocked group to its transaction", async () => {
    await open("ledger")
    await page.getByRole("link", { name: "importer", exact: true }).click()
    await page.getByRole("heading", { name: "importer" }).waitFor()
  })

  it("show the members with their subscriptions, and the trigger of a rebalance", async () => {
    await open("billing")
    await page.getByRole("row", { name: "billing 127.0.0.1 2 billing no" }).waitFor()
    await page.getByText("rebalanced, because billing (127.0.0.1) joined").waitFor()
  })

  it("skip the first record of a group that has no commit", async () => {
    await using application = new Application(broker, "first")
    await application.create(0)
    const consumer = await application.consume({ autoCommit: false, autoCommitThreshold: null })
    await application.produce(2)
    await consumer.disconnect()
    await open("first")
    await page.getByRole("button", { name: "Skip a record of first-0" }).click()
    await page.getByText("The group has no commit here.").waitFor()
    await applyPlan({ page })
    expect((await broker.adminClient.group({ group: "first" })).positions).toMatchObject([{ committed: 1 }])
  })

  it("do not advise a consumer for the group that tracks a queue's dead jobs", async () => {
    const group = "queue.letters.dlq.jobs"
    await new Application(broker, "dlq.jobs").create(2)
    await broker.adminClient.resetGroup({ group, topics: [{ topic: "dlq.jobs" }], to: "earliest", share: true })
    await open(group)
    await page.locator(".causes").getByText("It never has members.").waitFor()
    expect(await textsOf(".causes.urgent, td.warn")).toEqual([])
  })

  it("show a loss that the group has passed, and only a notice once the group is deleted", async () => {
    const [admin, group] = [broker.adminClient, "gone"]
    await new Application(broker, group).create(5)
    await admin.resetGroup({ group, topics: [{ topic: group }], to: "earliest" })
    await admin.deleteRecords({ topic: group, partition: 0, offset: 3 })
    await admin.resetGroup({ group, to: "earliest" })
    await open(group)
    await page.getByText(/removed up to 3 records .* last committed past/).waitFor()
    await admin.deleteGroup({ group })
    await page.getByRole("alert").getByText("This group no longer exists.").waitFor()
    expect(await textsOf("main h2, main button")).toEqual([])
  })
})
