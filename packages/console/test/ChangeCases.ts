/** Browser tests for plans, and for the defaults that keep a change safe. `console.test.ts` runs them in a shared tab. */
import { expect, it, onTestFinished } from "vitest"
import { call } from "../../../test/support/AdminPort.ts"
import type { Session } from "./Browser.ts"

const click = ({ page }: Session, name: string) => page.getByRole("button", { name, exact: true }).click()
const submitOf = ({ page }: Session) => page.locator("dialog [type=submit]")

/** Waits for the plan, accepts its warnings, and applies it. */
export async function applyPlan({ page }: Pick<Session, "page">): Promise<void> {
  await page.locator(".plan").waitFor()
  for (const box of await page.getByLabel("Continue despite the warning").all()) await box.check()
  await page.locator("dialog [type=submit]").click()
  await page.locator("dialog").waitFor({ state: "detached" })
}

async function fill(session: Session, topic: string, partitions = 1): Promise<void> {
  await session.call("CreateTopic", { topic, partitions })
  await session.call("Produce", { topic, records: ["a", "bad", "c"].map((value) => ({ value, partition: 0 })) })
}

const offsetsOf = async (session: Session, group: string): Promise<ReadonlyArray<number>> =>
  (await session.call<{ positions: Array<{ committed: number }> }>("Group", { group })).positions.map(
    (one) => one.committed
  )

async function guardsRetention(session: Session): Promise<void> {
  await fill(session, "kept")
  const page = await session.open("topics")
  await click(session, "New topic")
  await page.getByLabel("Configs").fill("retention.ms=30")
  await page.locator("dialog .warn", { hasText: "30 milliseconds" }).waitFor()
  await session.open("topics", "kept", "configs")
  await click(session, "Change retention.ms")
  const [field, accept] = [page.getByLabel("Value ("), page.getByLabel("Continue despite the warning")]
  for (const value of ["30", "31"]) {
    await field.fill(value)
    await field.press("Enter")
    await page
      .locator(".plan .bad", { hasText: `${value} milliseconds` })
      .first()
      .waitFor()
    expect(await submitOf(session).isDisabled()).toBe(true)
    await accept.check()
  }
  await session.expectNoMarkup()
  await session.call("AlterConfigs", { kind: "topic", name: "kept", set: { "retention.ms": "-1" } })
  await submitOf(session).click()
  await page.getByRole("alert").getByText("retention.ms").waitFor()
  expect(await accept.isChecked()).toBe(false)
  expect(await session.call("Topic", { topic: "kept" })).toMatchObject({ configs: { "retention.ms": "-1" } })
  await field.fill("30d")
  await applyPlan(session)
  await page.getByRole("row", { name: "retention.ms 30 days 2592000000" }).waitFor()
}

async function resetsOnce(session: Session): Promise<void> {
  await fill(session, "left", 2)
  await fill(session, "right")
  await session.call("ResetGroup", { group: "two", to: "latest", topics: [{ topic: "left" }, { topic: "right" }] })
  const page = await session.open("groups", "two")
  await click(session, "Reset")
  await page.getByText("This affects 2 topics: left, right.").waitFor()
  await page.getByLabel("Topic", { exact: true }).selectOption("left")
  await page.getByLabel("Partition", { exact: true }).selectOption("0")
  await page.getByLabel("Reset to").selectOption("shift")
  await page.getByLabel("Records").fill("-1")
  await page.route(
    "**/api/ApplyPlan",
    (route) => route.fetch().then(() => route.fulfill({ status: 400, body: "lost" })),
    { times: 1 }
  )
  await submitOf(session).click()
  await page.getByText("may or may not have been made").waitFor()
  await applyPlan(session)
  expect(await offsetsOf(session, "two")).toEqual([2, 0, 3])
}

async function skipsRecord(session: Session): Promise<void> {
  await fill(session, "poison", 2)
  await session.call("ResetGroup", { group: "stuck", to: "earliest", topics: [{ topic: "poison" }] })
  await session.call("DeleteRecords", { topic: "poison", partition: 0, offset: 1 })
  await session.open("groups", "stuck")
  await click(session, "Skip a record of poison-0")
  await session.expectTexts("dialog pre", ["bad"])
  await session.expectNoMarkup()
  await applyPlan(session)
  expect(await offsetsOf(session, "stuck")).toEqual([2, 0])
}

async function neverRewinds(session: Session): Promise<void> {
  const group = "recovered"
  await fill(session, "passed")
  await session.call("ResetGroup", { group, to: "earliest", topics: [{ topic: "passed" }] })
  const json = await session.call("Group", { group })
  await session.page.route("**/api/Group", (route) => route.fulfill({ json }))
  onTestFinished(() => session.page.unrouteAll())
  const page = await session.open("groups", group)
  await session.call("ResetGroup", { group, to: "latest" })
  await click(session, "Skip a record of passed-0")
  await page.locator(".plan", { hasText: "from offset 3 to 1" }).waitFor()
  expect(await submitOf(session).isDisabled()).toBe(true)
  await click(session, "Close")
}

async function resetsToTime(session: Session): Promise<void> {
  await fill(session, "timed")
  await session.call("ResetGroup", { group: "early", to: "earliest", topics: [{ topic: "timed" }] })
  const page = await session.open("groups", "early")
  await click(session, "Reset")
  await page.getByLabel("Reset to").selectOption("time")
  await page.getByLabel("Time, in your time zone").fill("2999-01-01T00:00")
  await session.expectTexts(".plan .bad", [expect.stringContaining("is in the future")])
  await click(session, "Close")
}

async function deletesShownRecords(session: Session): Promise<void> {
  await fill(session, "emptied", 2)
  const page = await session.open("topics", "emptied", "partitions")
  await click(session, "Delete records")
  await page.getByLabel("Records to delete").selectOption("topic")
  await page.locator(".plan", { hasText: "3 records" }).waitFor()
  await session.call("Produce", {
    topic: "emptied",
    records: [0, 1].map((partition) => ({ value: "later", partition }))
  })
  await applyPlan(session)
  await page.getByText("2 partitions, up to 2 records").waitFor()
}

async function managesSubject(session: Session): Promise<void> {
  const { page } = session
  const create = async () => {
    await session.open("schemas")
    await click(session, "New subject")
    await page.getByLabel("Name").fill("brief")
    await page.getByLabel("Schema", { exact: true }).fill('syntax = "proto3"; message Brief {}')
    await click(session, "Create")
  }
  await create()
  await page.locator(".facts").getByText("PROTOBUF").waitFor()
  await create()
  await page.getByText("This subject already exists.").waitFor()
  await session.open("schemas", "subjects", "brief")
  await click(session, "Delete subject")
  await applyPlan(session)
  expect(await session.call("Subjects", { search: "brief" })).toMatchObject({ subjects: [] })
}

async function producesWithSchemas(session: Session): Promise<void> {
  await session.call("CreateTopic", { topic: "typed", partitions: 1 })
  await session.call("RegisterSchema", { subject: "typed-key", schema: '"int"' })
  await session.call("RegisterSchema", {
    subject: "shop.Color",
    schema: '{"type":"enum","name":"Color","symbols":["RED"]}'
  })
  await session.call("ProduceWithSchema", {
    topic: "typed",
    valueSchema: { subject: "shop.Color" },
    records: [{ value: "RED" }]
  })
  const page = await session.open("topics", "typed")
  await click(session, "Produce")
  await page.getByLabel("Key", { exact: true }).fill("7")
  await page.getByLabel("Value", { exact: true }).fill('"RED"')
  await click(session, "Send")
  await page.getByText("Committed at offset 1").waitFor()
  const stored = await call(session.node, "Records", { topic: "typed", from: { offset: 1 } })
  expect(JSON.parse(stored.text)).toMatchObject({ decodedKey: { json: "7" }, decodedValue: { json: '"RED"' } })
  await page.getByLabel("Value subject").fill("")
  await page.getByText("use the subject shop.Color. Without a subject, the value is stored as plain text").waitFor()
  await click(session, "Close")
}

async function producesOnce(session: Session): Promise<void> {
  await session.call("CreateTopic", { topic: "clicked", partitions: 1 })
  const page = await session.open("topics", "clicked")
  await click(session, "Produce")
  await click(session, "Send")
  await page.getByText("Committed at offset 0").waitFor()
  await submitOf(session).hover()
  await page.mouse.down({ clickCount: 2 })
  await page.mouse.up({ clickCount: 2 })
  await page.getByLabel("Value", { exact: true }).fill("next")
  await click(session, "Send")
  await page.locator(".records li", { hasText: "next" }).waitFor()
  expect(await page.locator(".records li").count()).toBe(2)
  await click(session, "Close")
}

export function changeCases(session: () => Session): void {
  it("produces one record for a double click, even if the node responds between the clicks", () =>
    producesOnce(session()))
  it("asks before a retention deletes records, and again if the input or the config changes", () =>
    guardsRetention(session()))
  it("does not rewind a group that has passed the record to skip", () => neverRewinds(session()))
  it("warns about a reset to a future time", () => resetsToTime(session()))
  it("names every topic of a reset, and shifts one partition once despite a lost response", () => resetsOnce(session()))
  it("skips the record that a group reads next, even after a gap", () => skipsRecord(session()))
  it("deletes only the records that the plan has shown", () => deletesShownRecords(session()))
  it("creates and deletes a subject, and does not add to an existing one", () => managesSubject(session()))
  it("produces with the topic's key and value schemas, or warns", () => producesWithSchemas(session()))
}
