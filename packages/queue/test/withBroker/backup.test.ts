/** One-time backups of a queue whose jobs are moving. */

import { mkdtempDisposableSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { redriveLogOf, retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { openTransactions } from "@chronik-effect/client/produce/Transactions.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { copyTopics } from "@chronik-effect/transfer/backup/BackupCopy.ts"
import { planBackup } from "@chronik-effect/transfer/backup/BackupPlan.ts"
import type { Manifest } from "@chronik-effect/transfer/backup/Manifest.ts"
import { checkBackupRestore } from "@chronik-effect/transfer/backup/Restore.ts"
import { verifyTopics } from "@chronik-effect/transfer/backup/Verify.ts"
import * as Effect from "effect/Effect"
import { afterAll, beforeEach, expect, it } from "vitest"
import { TerminalProgress } from "../../../cli/src/render/TerminalProgress.ts"
import { RejectJob } from "../../src/index.ts"
import { setUp } from "./Fixture.ts"

const [source, target] = [await startBroker({ waitTimeout: 60_000 }), await startBroker()]
afterAll(() => Promise.all([source.close(), target.close()]))
beforeEach(async () => void (await Promise.all([source.reset(), target.reset()])))
const BACKUP = { clientId: "backup" }
const DEFAULTS = {
  topics: new Map(),
  withGroups: true,
  replicationFactor: undefined,
  configs: {},
  unset: [],
  allowExpired: false
}

/** Leaves the dead letters 0 to 3, and no worker. */
async function withLetters() {
  const t = await setUp(source)
  const retries = retryTopicOf(t.topic, t.topic)
  const progress = new TerminalProgress({ isTerminal: false, print: () => true }, true)
  await t.create(1)
  const worker = await t.work(() => Promise.reject(new RejectJob("gone")))
  await t.send(0, 1, 2, 3)
  await source.group(t.topic).waitUntilCaughtUp()
  await worker.stop()
  const plan = (timeoutMs = 30_000) =>
    makeKafkaClient({ ...BACKUP, timeoutMs, bootstrap: source.bootstrap }).pipe(
      Effect.flatMap((client) => planBackup(client, { topics: [], withGroups: true }, progress)),
      Effect.scoped,
      Effect.runPromise
    )
  /** Restores twice, because a repeated restore must change nothing. */
  const restore = async (planned: Manifest) => {
    using directory = mkdtempDisposableSync(join(tmpdir(), "chronik-queue-"))
    const manifest = await t.withClient((client) => copyTopics(client, directory.path, planned, progress))
    const topics = await Effect.runPromise(verifyTopics(directory.path, manifest, [], progress))
    const { withClient } = await setUp(target)
    for (const _ of [1, 2])
      await withClient((client) =>
        Effect.flatMap(checkBackupRestore(client, topics, DEFAULTS, progress, manifest.shareGroups), ({ run }) => run)
      )
    const { dead } = await target.adminClient.jobs({ group: t.topic })
    const redriven = await target.topic(retries).records()
    return { dead: dead.jobs.map(({ value }) => value).join(""), redriven: redriven.map(({ value }) => value).join("") }
  }
  return { ...t, retries, progress, plan, restore, redrive: (id: string) => t.queue.redrive(t.topic, { id }) }
}

it("keeps a letter whose job is redriven during the copy", async () => {
  const t = await withLetters()
  await t.redrive("0:0")
  const plan = await t.plan()
  await t.redrive("0:1")
  expect(await t.restore(plan)).toEqual({ redriven: "0", dead: "123" })
})

it("includes a retry topic that is created during the plan", async () => {
  const t = await withLetters()
  await t.queue.discard(t.topic, { id: "0:0" })
  const gate = source.faults.on("ListOffsets", { ...BACKUP, topic: redriveLogOf(t.topic) }).hold()
  const plan = t.plan()
  await gate.waitUntilHeld()
  await t.redrive("0:1")
  gate.open()
  expect(await t.restore(await plan)).toEqual({ redriven: "1", dead: "23" })
})

it("translates the marks if retention has deleted the first letters", async () => {
  const t = await withLetters()
  await t.redrive("0:0")
  await t.queue.discard(t.topic, { id: "0:2" })
  await source.adminClient.deleteRecords({ topic: `dlq.${t.topic}`, partition: 0, offset: 1 })
  expect(await t.restore(await t.plan())).toEqual({ redriven: "0", dead: "13" })
})

it("waits for a mover's transaction, behind which other jobs are stored", async () => {
  const t = await withLetters()
  await t.redrive("0:0")
  const gate = source.faults.on("EndTxn").hold()
  await t.queue.send(t.topic, 4, { delayMs: 1 })
  await gate.waitUntilHeld()
  await source.produce(t.topic, { value: "5" })
  const plan = t.plan()
  // The third request finds the open transaction.
  await expect
    .poll(() => source.requests({ ...BACKUP, api: "ListOffsets", topic: t.topic }).length)
    .toBeGreaterThanOrEqual(3)
  gate.open()
  await t.restore(await plan)
  expect((await target.topic(t.topic).records()).map(({ value }) => value)).toContain("5")
  expect(t.progress.warnings).toEqual([])
})

it("fails if a job is behind a transaction that stays open, but not for that transaction alone", async () => {
  const t = await withLetters()
  await t.queue.send(t.topic, 4, { delayMs: 3_600_000 })
  const gate = source.faults.on("EndTxn", { where: ({ request }) => request?.transactionalId === "long" }).hold()
  const committed = makeKafkaClient({ clientId: "long", timeoutMs: 120_000, bootstrap: source.bootstrap }).pipe(
    Effect.flatMap((client) => openTransactions(client, { transactionalId: "long", timeoutMs: 120_000 })),
    Effect.flatMap((open) => open!.commit({ batches: [{ topic: t.topic, partition: 0, records: [{ value: null }] }] })),
    Effect.scoped,
    Effect.runPromise
  )
  await gate.waitUntilHeld()
  await t.plan(3_000)
  expect(t.progress.warnings).toEqual([])
  await source.produce(t.topic, { value: "5" })
  await expect(t.plan(3_000)).rejects.toThrow("would lack the records behind an open transaction")
  gate.open()
  await committed
})
