/** A printed remedy works when it is pasted into a real shell, whatever names the clients have chosen. */
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { connectQueue, RejectJob } from "@chronik-effect/queue/index.ts"
import { expect, it, onTestFinished } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { wordsOf } from "../support/Shell.ts"
import { Site } from "../support/Site.ts"

async function paste(site: Site, line: string, ...flags: ReadonlyArray<string>): Promise<void> {
  const printed = await commandLine(...wordsOf(line).toSpliced(2, 0, "-b", site.bootstrap, ...flags))
  expect(printed, `${line}: ${printed.stderr}`).toMatchObject({ code: 0 })
}

const GROUPS = ['Bob\'s "Mailer" $(echo x)', "--all"]

it.each(GROUPS)("discards the dead letters of the group %s", async (group) => {
  await using site = new Site()
  const { admin } = await site.start({ config: { "log.retention.check.interval.ms": 50 } })
  const queue = await connectQueue({ brokers: [site.bootstrap] })
  onTestFinished(() => queue.close({ timeoutMs: 0 }))
  const dead = Promise.withResolvers<unknown>()
  await queue.send("jobs", "a")
  await queue.work("jobs", () => Promise.reject(new RejectJob()), { group, onError: () => {}, onDead: dead.resolve })
  await dead.promise
  await queue.close()
  const { topic } = (await admin.topics({ search: "dlq." })).topics[0]!
  await admin.alterConfigs({ kind: "topic", name: topic, set: { "retention.ms": "1" } })

  const remedy = async () => /"(group discard .*)"\. If/.exec(await site.run("cluster", "status"))?.[1]
  await expect.poll(remedy).toBeDefined()
  await paste(site, (await remedy())!, "--yes")
  await expect.poll(() => site.run("consume", topic)).toBe("")
})

it("adds partitions to a topic whose name starts with a dash", async () => {
  await using site = new Site()
  const { admin } = await site.start()
  await admin.createTopic({ topic: "-h", partitions: 1 })
  const file = join(site.folder, "records")
  writeFileSync(file, JSON.stringify({ partition: 1, value: "a" }))
  const produce = () => commandLine("produce", "-b", site.bootstrap, "--json", "--file", file, "--", "-h")
  await paste(site, /"chronik-effect (topic alter .*)"/.exec((await produce()).stderr)![1]!, "--yes")
  expect(await produce()).toMatchObject({ code: 0 })
})
