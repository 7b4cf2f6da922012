/** What becomes of delayed jobs and retries when their topic or their group is deleted. */

import { deleteGroup } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets, shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { deleteTopic, EARLIEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { header } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { retryTopicOf, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { topicExists } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { deleteGroupAndRetries } from "@chronik-effect/client/letters/GroupDeletion.ts"
import { listJobs } from "@chronik-effect/client/letters/JobList.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { appendSkip } from "@chronik-effect/testkit/operations/ClockJobs.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { listOffset } from "../../../../test/support/Offsets.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { anyBroker, setUp } from "./Fixture.ts"

const broker = await anyBroker()
const HOUR_MS = 3_600_000
const down = () => Promise.reject(new Error("down"))

async function start() {
  const t = await setUp(broker)
  const exists = () => t.withClient((client) => topicExists(client, t.topic))
  return {
    ...t,
    retries: retryTopicOf(t.topic, t.topic),
    append: (topic: string, record: RecordInput) =>
      t.withClient((client) => Effect.flatMap(makeProducer(client), (producer) => producer.send(topic, 0, [record]))),
    recreate: async () => {
      await t.withClient((client) => deleteTopic(client, t.topic))
      await expect.poll(exists).toBe(false)
      await t.create(1)
      await expect.poll(exists).toBe(true)
    }
  }
}

describe("a delayed job and a waiting retry", () => {
  async function inNewTopic() {
    const t = await start()
    const worker = await t.work(down, { retry: { delaysMs: [HOUR_MS] } })
    await t.send("retry")
    await t.queue.send(t.topic, "delayed", { delayMs: HOUR_MS })
    await t.untilConfirmed("release retry#1")
    await worker.stop()
    await t.recreate()
    t.confirmed.length = 0
    const skip = () =>
      t.withClient((client) =>
        Effect.forEach([t.topic, t.retries], (to) => appendSkip(client, waitTopicOf(to), 2 * HOUR_MS))
      )
    return { ...t, skip }
  }

  it("become dead letters in a new topic, unlike the next job of the same sender", async () => {
    const t = await inNewTopic()
    await t.queue.send(t.topic, "new", { delayMs: HOUR_MS })
    await t.queue.close()
    const next = await setUp(broker)
    await next.queue.work(t.topic, (job) => next.started.push(job), { onError: (error) => next.errors.push(error) })
    const { waiting } = await t.withClient((client) => listJobs(client, t.topic))
    expect(waiting).toMatchObject({ count: 3 })
    await t.skip()
    const letters = await next.deadLetters(2, `dlq.${t.topic}`)
    const headers = { "__queue.error": expect.stringContaining("deleted and created again") }
    expect(letters).toMatchObject([
      { value: '"delayed"', headers },
      { value: '"retry"', headers }
    ])
    await expect.poll(() => next.started).toMatchObject([{ value: "new" }])
    await next.queue.redrive(t.topic)
    await expect.poll(() => next.started.map(({ value }) => value).sort()).toEqual(["delayed", "new", "retry"])
    expect(next.started.flatMap(({ headers }) => Object.keys(headers))).toEqual([])
  })

  it("run in a new topic if their worker keeps no dead letters", async () => {
    const t = await inNewTopic()
    await t.work(undefined, { deadLetter: false })
    await t.skip()
    await t.untilConfirmed("accept delayed#1", "accept retry#2")
  })

  it("run if the topic's records are restored", async () => {
    const t = await inNewTopic()
    await t.append(t.topic, { value: Buffer.from('"restored"'), timestamp: t.started[0]!.timestamp })
    await t.work()
    await t.skip()
    await t.untilConfirmed("accept restored#1", "accept delayed#1", "accept retry#2")
  })
})

describe("finished retries", () => {
  async function afterTwoRetries() {
    const t = await start()
    await t.send("old")
    const worker = await t.work(({ attempt }) => attempt < 3 && down(), { retry: { delaysMs: [250, 250] } })
    await t.untilConfirmed("release old#1", "release old#2", "accept old#3")
    await worker.stop()
    t.confirmed.length = 0
    const firstOffset = () => t.withClient((client) => listOffset(client, t.retries, 0, EARLIEST))
    const remove = (group = t.topic) => t.withClient((client) => deleteGroupAndRetries(client, group))
    return { ...t, firstOffset, remove }
  }

  it("do not run in a new topic, whichever tool has deleted the group", async () => {
    const t = await afterTwoRetries()
    await t.recreate()
    await t.withClient((client) => deleteGroup(client, t.topic))
    await t.send("new")
    await t.work()
    await t.untilConfirmed("reject undefined#2", "reject undefined#3", "accept new#1")
  })

  it("are deleted with their own group, and unfinished ones stay", async () => {
    const t = await afterTwoRetries()
    const { baseOffset: offset } = await t.append(t.retries, { value: Buffer.from('"due"'), timestamp: Date.now() })
    await t.withClient((client) => setShareOffsets(client, `${t.topic}b`, [{ topic: t.retries, partition: 0, offset }]))
    await t.remove(`${t.topic}b`)
    expect(await t.firstOffset()).toBe(0)
    const offsets = await t.withClient((client) => shareOffsets(client, t.topic))
    const finished = offsets.find(({ topic }) => topic === t.retries)!.offset
    expect([await t.remove(), await t.firstOffset()]).toEqual([undefined, finished])
    expect(finished).toBeGreaterThan(0)
    expect(finished).toBeLessThanOrEqual(offset)
  })

  it("stay if a dead letter needs them", async () => {
    const t = await afterTwoRetries()
    const fields = Object.entries({ group: t.topic, topic: t.retries, partition: 0, offset: 0 })
    const headers = fields.map(([name, text]) => header(`__dlq.errors.${name}`, text))
    await t.append(`dlq.${t.topic}`, { value: null, headers, timestamp: Date.now() })
    await t.remove()
    expect(await t.firstOffset()).toBe(0)
  })
})
