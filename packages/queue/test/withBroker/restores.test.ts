/** A job topic that is deleted and restored alone loses no waiting job, even if it comes back without a record. */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { makeDirectoryStore } from "@chronik-effect/transfer/objects/DirectoryStore.ts"
import { expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { HandMadeArchive, topicOf } from "../../../transfer/test/import/HandMadeArchive.ts"
import { setUp } from "./Fixture.ts"

const HOUR_MS = 3_600_000

it.each([
  ["a backup", false],
  ["an archive", false],
  ["an archive", true]
])(
  "waiting jobs can be redriven after the restore of an empty topic from %s (a client has created the topic meanwhile: %s)",
  async (kind, isCreated) => {
    const folder = mkdtempSync(join(tmpdir(), "chronik-jobs-"))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const broker = await startBroker({ waitTimeout: 60_000 })
    onTestFinished(broker.close)
    const t = await setUp(broker)
    await t.create(1)
    if (kind === "a backup") await commandLine("backup", folder, "-b", broker.bootstrap)
    else await new HandMadeArchive(makeDirectoryStore(folder)).add([topicOf(t.topic, { replicationFactor: 1 })])
    const worker = await t.work(() => Promise.reject(new Error("down")), { retry: { delaysMs: [HOUR_MS] } })
    await t.send("retry")
    await t.queue.send(t.topic, "delayed", { delayMs: HOUR_MS })
    await t.untilConfirmed("release retry#1")
    await worker.stop()
    await t.withClient((client) => deleteTopic(client, t.topic))
    if (isCreated) await t.create(1)
    await broker.clock.advance(HOUR_MS / 2)
    const restored = await commandLine("restore", folder, "-b", broker.bootstrap)
    expect(restored).toMatchObject({ code: 0 })
    await t.work()
    await broker.clock.advance(HOUR_MS)
    await t.deadLetters(2)
    t.confirmed.length = 0
    await t.queue.redrive(t.topic)
    await expect
      .poll(() => t.confirmed.filter((one) => one.startsWith("accept")).sort())
      .toEqual(["accept delayed#1", "accept retry#1"])
  }
)
