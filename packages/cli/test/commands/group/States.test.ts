/** A real client provokes each state of a group, and `group describe`, the admin API and `top` report it. */

import { STATE_TAGS } from "@chronik-effect/core/model/StateTexts.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, describe, expect, it } from "vitest"
import { commandLine, rowsOf } from "../../../../../test/support/CommandLine.ts"
import { Application, SCENES, stageScenes } from "./StateScenes.ts"

const broker = await startBroker({ adminPort: 0, waitTimeout: "90 seconds" })
const admin = broker.adminClient
const stage = await stageScenes(broker)
afterAll(async () => {
  await stage[Symbol.asyncDispose]()
  await broker.close()
})

const cli = (line: string) => commandLine(...line.split(" "), "-b", broker.bootstrap)
const described = async (group: string) => JSON.parse((await cli(`group describe ${group} --json`)).stdout)
const stateOf = async (group: string) => (await described(group)).positions[0]?.diagnosis.reason._tag
const timesIn = (text: string, part: string): number => text.split(part).length - 1

it("has a scene for each state that a client can provoke", () => {
  expect(new Set(["unknown", ...SCENES.map(({ reason }) => reason._tag)])).toEqual(new Set(STATE_TAGS))
})

it.each(SCENES)("says that $name is in the state $label", async ({ name, reason, label, cause, remedy }) => {
  const diagnosis = { reason, label, message: expect.any(String) }
  const look = async () => {
    stage.step()
    const { code, stdout, stderr } = await cli(`group describe ${name}`)
    const [table, ...below] = stdout.split("\n\n")
    return {
      code,
      stderr,
      row: rowsOf(table!)[2]?.at(-1),
      below: below.filter((part) => !/^(MEMBER|Last rebalances|\d+ of \d+ members)/.test(part)),
      remedies: stdout.match(/Remedy: .*/g) ?? [],
      json: (await described(name)).positions[0]?.diagnosis,
      api: (await admin.group({ group: name })).positions[0]?.diagnosis,
      listed: (await admin.groups({ search: name, lag: true })).groups[0]?.diagnosis
    }
  }
  await expect.poll(look, { timeout: 60_000 }).toMatchObject({
    code: 0,
    stderr: "",
    row: label,
    below: cause ? [expect.stringMatching(cause)] : [],
    remedies: remedy ? [expect.stringContaining(remedy)] : [],
    json: diagnosis,
    api: diagnosis,
    listed: { label }
  })
})

describe("a lag without a commit", () => {
  it("is unknown to group describe and top, which show neither 0 nor its upper bound", async () => {
    expect(rowsOf((await cli("group describe mailer")).stdout)[2]!.slice(0, 5)).toEqual(["mailer", "0", "-", "10", "-"])
    expect(await described("mailer")).toMatchObject({
      positions: Array(2).fill({ committed: null, lag: 10, lagMax: 10, lagMs: null }),
      isLagPartial: true,
      lagMax: 20
    })
    const top = await commandLine("top", "--count", "1", "--interval", "1ms", "--admin", broker.admin!)
    expect(rowsOf(top.stdout)).toContainEqual(["mailer", "unknown"])
  })

  it("ends no wait of the test kit, and a plan still warns about the records", async () => {
    const group = broker.group("audit")
    await expect(group.waitUntilCaughtUp({ timeout: 0 })).rejects.toThrow("Its lag is 5 records")
    expect(await group.lag()).toBe(5)
    for (const line of ["topic delete audit", "config alter topic audit --set retention.ms=1"]) {
      const { stdout, stderr } = await cli(`${line} --dry-run`)
      expect(stdout + stderr).toContain("that they have not read: audit (up to 5 records)")
    }
  })
})

it.each(["commit", "abort"] as const)("is caught up again after a transaction's %s", async (end) => {
  await using application = new Application(broker, `after-${end}`)
  await application.create(1)
  const transaction = await application.openTransaction(`writer-${end}`)
  await application.consume()
  await expect.poll(() => described(application.name)).toMatchObject({ positions: [{ committed: 1 }] })
  expect(await stateOf(application.name)).toBe("blocked")
  await transaction[end]()
  await expect.poll(() => stateOf(application.name)).toBe("caught-up")
})

it.each([false, true])("explains 500 partitions in three lines (share: %s)", async (share) => {
  const name = `wide-${share}`
  await admin.createTopic({ topic: name, partitions: 500 })
  const records = Array.from({ length: 500 }, (_, partition) => ({ partition, value: "v" }))
  await broker.produce(name, records)
  await admin.resetGroup({ group: name, topics: [{ topic: name }], to: "earliest", share })
  const { stdout } = await cli(`group describe ${name}`)
  const [table, ...below] = stdout.trim().split("\n\n")
  expect(timesIn(table!, "no member")).toBe(500)
  expect(below.join("\n").split("\n")).toEqual([
    "no member (500 partitions)",
    expect.stringContaining("and 495 more partitions: No member is assigned"),
    expect.stringContaining("Remedy: The likely causes")
  ])
})
