/** A source can mislead: it withholds records, has no topic ids, or has just changed a leader. */

import { createTopic, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { Effect, Latch } from "effect"
import { afterAll, describe, expect, it } from "vitest"
import { deleteRecords } from "../../../../test/support/DeleteRecords.ts"
import type { Mirror, Topics } from "../../src/mirror/state/Mirror.ts"
import { cutOver, expectSame, startMirror, write } from "./Commands.ts"
import { limitedSource } from "./LimitedSource.ts"
import { batch, oddSource } from "./OddSource.ts"
import { narrowed, run, startPair } from "./Pair.ts"

const pair = await startPair()
const admin = await pair.connect(pair.source)
const old = await limitedSource(pair.source.bootstrap, { newest: (api) => ({ Metadata: 7, Fetch: 10 })[api] })
afterAll(() => {
  old[Symbol.dispose]()
  return pair.close()
})

const catchUp = async (mirror: Mirror) => {
  await using running = startMirror(mirror)
  await running.caughtUp()
}
const copied = async (topic: string) => (await pair.target.topic(topic).records()).map(({ value }) => value).join("")
const unknownsOf = async (mirror: Mirror) => (await cutOver(mirror)).unknowns.join()

describe("a gap that the mirror has skipped", () => {
  const skip = async (topic: string) => {
    const log = { end: 5, batches: [batch(0, "a")] }
    const mirror = await oddSource(pair, topic, log, { "cleanup.policy": "compact" })
    await catchUp(mirror)
    return { log, mirror: await pair.open({ source: mirror.source, wantsTopic: mirror.wantsTopic }) }
  }

  it("is unknown to a cutover, and to its repetition", async () => {
    const { mirror } = await skip("open")
    for (const _ of [1, 2]) expect(await unknownsOf(mirror)).toContain("1 to 4 of the compacted partition open-0")
  })

  it("is proved by a later record", async () => {
    const { log, mirror } = await skip("proved")
    log.batches.push(batch(log.end++, "b"))
    expect(await unknownsOf(mirror)).not.toContain("proved-0")
  })

  it("fails the cutover if its records appear", async () => {
    const { log, mirror } = await skip("withheld")
    log.batches.push(batch(1, "bcde"))
    await expect(cutOver(mirror)).rejects.toThrow("withheld-0 has records among the offsets 1 to 4")
  })
})

describe("a source without topic ids", () => {
  const open = async (topic: string) => narrowed(pair, topic).open({ source: await pair.connect(old) })
  const fill = async (name: string, letters: string, start = 0) => {
    await run(createTopic(admin, { name, partitions: 1 }))
    await write(pair.source, name, ...letters)
    await run(deleteRecords(admin, name, 0, start))
  }
  const recreate = async (
    topic: string,
    letters: string,
    start: number,
    before: (mirror: Mirror) => unknown = catchUp
  ) => {
    await fill(topic, "abc")
    await before(await open(topic))
    await run(deleteTopic(admin, topic))
    await fill(topic, letters, start)
  }

  it("trims the copy of a topic that stays the same", async () => {
    await fill("same", "abc", 1)
    await using _ = startMirror(await open("same"))
    for (const start of [1, 2, 3]) {
      await run(deleteRecords(admin, "same", 0, start))
      await expectSame(pair, "same")
    }
  })

  it("trims nothing for a new topic of the same length", async () => {
    await recreate("equal", "xyz", 2)
    await expect(cutOver(await open("equal"))).rejects.toThrow("differs from its copy at offset 2")
    expect(await copied("equal")).toBe("abc")
  })

  it("trims nothing for a topic that starts beyond the copy, and says so at the cutover", async () => {
    await recreate("beyond", "uvwxyz", 5)
    await catchUp(await open("beyond"))
    expect(await unknownsOf(await open("beyond"))).toMatch(/beyond-0.*created again.*below offset 3/)
    expect(await copied("beyond")).toBe("abcz")
  })

  it("trims again after the operator has deleted the old records", async () => {
    await recreate("advised", "uvwxyz", 5)
    const mirror = await open("advised")
    await catchUp(mirror)
    await run(deleteRecords(mirror.target, "advised", 0, 3))
    expect(await unknownsOf(mirror)).not.toContain("advised-0")
    await expectSame(pair, "advised")
  })

  it("reports a late write to a new topic", async () => {
    await recreate("late", "x", 0, cutOver)
    await expect(cutOver(await open("late"))).rejects.toThrow(/after its cutover.*partition 0 from offset 0/)
  })
})

it("does not take a new leader's older end for a truncation", async () => {
  const log = { end: 2, listedEnd: 2, batches: [batch(0, "a"), batch(1, "b")] }
  await using running = startMirror(await oddSource(pair, "elected", log))
  await running.caughtUp()
  log.listedEnd = 1
  await running.reported(/elected-0 ends at offset 1.*Wait for its leader/)
  log.listedEnd = 2
  await running.caughtUp()
})

it("stops following a topic's settings at its cutover, even before its next round of the topics", async () => {
  for (const topic of ["first-app", "second-app"]) await write(pair.source, topic, "a")
  const mirror = await narrowed(pair, "-app").open()
  const [surveys, metadata] = [Latch.makeUnsafe(true), mirror.source.metadata.bind(mirror.source)]
  mirror.source.metadata = (names) => (names === null ? surveys.whenOpen(metadata(names)) : metadata(names))
  let followed: Array<string> = []
  const sync = ({ mirrored }: Topics) => {
    followed = mirrored.map(({ name }) => name)
    return Effect.succeed([])
  }
  await using running = startMirror(mirror, { followers: [{ plan: Effect.never, sync }] })
  await running.caughtUp()
  surveys.closeUnsafe()
  await cutOver(await narrowed(pair, "first-app").open())
  await expect.poll(() => followed).toEqual(["second-app"])
})

it.each([
  [1, [expect.stringContaining("more records than their leaders report: lagging-1-0")]],
  [2, []]
])("checks the end of two records, which a leader of Kafka 2.1 reports as %i", async (listedEnd, expected) => {
  const log = { end: 2, listedEnd, listVersion: 4, batches: [batch(0, "a"), batch(1, "b")] }
  const mirror = await oddSource(pair, `lagging-${listedEnd}`, log)
  const { unknowns } = await cutOver(mirror)
  expect(unknowns.filter((line) => line.includes("leaders report"))).toEqual(expected)
  log.listedEnd = 2
  if (listedEnd === 1) await expect(cutOver(mirror)).rejects.toThrow("partition 0 from offset 1")
})
