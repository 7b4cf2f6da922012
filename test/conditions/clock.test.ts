/** `clock.json`, and the remedy for a clock in doubt, on real nodes. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { WallClock } from "@chronik-effect/server/actor/WallClock.ts"
import { type Disk, DiskError } from "@chronik-effect/server/io/disk/Disk.ts"
import { Context } from "effect"
import { expect, it } from "vitest"
import { Site } from "../support/Site.ts"
import { shiftClock } from "./StorageCases.ts"

const DAY_MS = 86_400_000
const topic = "orders"

const fileOf = (site: Site): string => join(site.dataDir(), "clock.json")

it("accepts the time on a full disk, deletes the records at once, and removes the stored jump", async () => {
  await using site = new Site()
  let isFull = false
  const disk = (real: Disk["Service"]): Disk["Service"] => ({
    ...real,
    space: (path) => (isFull ? { totalBytes: 2 ** 30, usableBytes: 0 } : real.space(path)),
    open: (path, mode) => {
      if (isFull && mode === "create") throw new DiskError({ operation: "open", path, code: "ENOSPC" })
      return real.open(path, mode)
    }
  })
  const { admin } = await site.start({ disk })
  await admin.createTopic({ topic })
  await admin.produce({ topic, records: [{ value: "x".repeat(1_000) }] })
  shiftClock(site, 10 * DAY_MS)
  const kept = { node: 1, wasInDoubt: true, bytes: expect.closeTo(1_000, -3) }
  expect(await admin.acceptClock({ dryRun: true })).toMatchObject({ ...kept, changed: false })
  expect(JSON.parse(readFileSync(fileOf(site), "utf8")).jumps).toMatchObject([{ wasRunning: true }])
  isFull = true
  expect(await admin.acceptClock()).toMatchObject({ ...kept, changed: true })
  expect([await site.run("consume", topic), existsSync(fileOf(site))]).toEqual(["", false])
  isFull = false
})

it("keeps the stored jump if a full disk cannot store the next one", async () => {
  await using site = new Site()
  await site.start()
  await site.stop()
  const jumps = [{ toMs: Date.now(), byMs: 3 * DAY_MS }]
  writeFileSync(fileOf(site), JSON.stringify({ savedMs: Date.now(), jumps }))
  const disk = (real: Disk["Service"]): Disk["Service"] => ({
    ...real,
    open: (path, mode) => {
      if (path.includes("clock.json") && mode !== "read")
        throw new DiskError({ operation: "open", path, code: "ENOSPC" })
      return real.open(path, mode)
    }
  })
  const { services } = await site.start({ disk })
  shiftClock(site, 10 * DAY_MS)
  expect(Context.getUnsafe(services, WallClock).isStored()).toBe(false)
  expect(JSON.parse(readFileSync(fileOf(site), "utf8")).jumps).toEqual(jumps)
})

it("deletes nothing in a dry run, not even what has expired without a doubt", async () => {
  await using site = new Site()
  const { admin } = await site.start()
  await admin.createTopic({ topic })
  await admin.produce({
    topic,
    records: [{ value: "old", createTimeMs: Date.now() - 10 * DAY_MS }],
    allowExpired: true
  })
  expect(await admin.acceptClock({ dryRun: true })).toMatchObject({ wasInDoubt: false, bytes: 0, changed: false })
  expect(await site.run("consume", topic)).toBe("old\n")
})

it("says in a plan which records stay until the time is accepted", async () => {
  await using site = new Site()
  const { admin } = await site.start()
  await admin.createTopic({ topic, configs: { "retention.ms": "-1" } })
  await admin.produce({ topic, records: [{ value: "x" }] })
  shiftClock(site, 10 * DAY_MS)
  const plan = await admin.plan({ call: "alterConfigs", kind: "topic", name: topic, set: { "retention.ms": "5d" } })
  expect(plan.effects.at(-1)).toMatchObject({ when: [{ event: "clock-trusted", count: 1 }] })
})

it.each([
  ["is shorter", 5],
  ["only ends the protection of unfinished jobs", 7]
])("accepting the time leaves the undo minute to a retention that %s", async (_, days) => {
  await using site = new Site()
  const { admin } = await site.start()
  for (const name of [topic, "other"]) {
    await admin.createTopic({ topic: name })
    await admin.produce({ topic: name, records: [{ value: "x" }] })
  }
  shiftClock(site, 10 * DAY_MS)
  await admin.alterConfigs({ kind: "topic", name: topic, set: { "retention.ms": days * DAY_MS } })
  expect(await admin.acceptClock()).toMatchObject({ changed: true })
  expect([await site.run("consume", topic), await site.run("consume", "other")]).toEqual(["x\n", ""])
})

it("counts the offsets that accepting the time would delete, but not those committed after the jump", async () => {
  await using site = new Site()
  const { admin } = await site.start()
  await admin.createTopic({ topic })
  await admin.produce({ topic, records: [{ value: "x" }] })
  await site.run("consume", topic, "--group", "before")
  shiftClock(site, 10 * DAY_MS)
  await site.run("consume", topic, "--group", "after")
  expect(await admin.acceptClock({ dryRun: true })).toMatchObject({ wasInDoubt: true, offsets: 1 })
})

it("does not accept a clock that is ahead of all other nodes", async () => {
  await using site = new Site()
  const { admin, services } = await site.start()
  Context.getUnsafe(services, WallClock).hear(2, { wallMs: Date.now() - 3 * DAY_MS, isVouched: true })
  const message = expect.stringContaining("its clock is 3 days ahead of all other nodes")
  await expect(admin.acceptClock()).rejects.toMatchObject({ _tag: "InvalidInput", message })
})

it("starts with any content in clock.json, and reports what it cannot use", async () => {
  await using site = new Site()
  const jump = { toMs: Date.now(), byMs: 3 * DAY_MS }
  const codes = async () => (await (await site.start()).admin.cluster()).conditions?.map(({ code }) => code)
  const contents = ["", "\0\0\0", "null", "[]", '{"savedMs":1}', '{"savedMs":1,"jumps":[null]}']
  await site.start()
  for (const content of [...contents, JSON.stringify({ savedMs: 1, jumps: [{ ...jump, byMs: -1 }] })]) {
    await site.stop()
    writeFileSync(fileOf(site), content)
    expect(await codes(), content).toContain("clock-file-damaged")
    expect(readFileSync(fileOf(site), "utf8")).toBe(content)
  }
  await site.stop()
  // Format 18 has no `wasRunning`.
  writeFileSync(fileOf(site), JSON.stringify({ savedMs: Date.now(), jumps: [jump] }))
  expect(await codes()).not.toContain("clock-file-damaged")
  expect(await site.node().admin.acceptClock()).toMatchObject({ changed: true })
  expect(await (await site.restart()).admin.acceptClock()).toMatchObject({ wasInDoubt: false })
})

it("starts if clock.json cannot be read", async () => {
  await using site = new Site()
  await site.start()
  await site.stop()
  mkdirSync(fileOf(site))
  const { conditions } = await (await site.start()).admin.cluster()
  expect(conditions).toContainEqual(expect.objectContaining({ code: "clock-file-damaged" }))
})
