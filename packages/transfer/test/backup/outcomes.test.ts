/** `restore` exits with 0 only if the result is whole, and as protected as its original. */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, expect, it, vi } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { Site } from "../../../../test/support/Site.ts"
import { makeDirectoryStore } from "../../src/objects/DirectoryStore.ts"
import { batchAt, HandMadeArchive, topicOf } from "../import/HandMadeArchive.ts"

vi.setConfig({ testTimeout: 60_000 })

const folder = mkdtempSync(join(tmpdir(), "chronik-outcomes-"))
afterAll(() => rmSync(folder, { recursive: true }))

const CLOSED = { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" }
const WAITING = waitTopicOf("jobs")
const has = (text: string) => expect.stringContaining(text)
const at =
  ({ bootstrap }: { bootstrap: string }) =>
  (...words: Array<string>) =>
    commandLine(...words, "-b", bootstrap)

it.each(["backup", "archive"])("exits with 3 if it leaves a queue's waiting jobs in the %s", async (kind) => {
  await using broker = await startBroker({ topics: ["jobs", WAITING] })
  const [run, location] = [at(broker), join(folder, kind)]
  await broker.produce(WAITING, { value: "delayed" })
  if (kind === "backup") expect((await run("backup", location, "--topic", "jobs")).stdout).toContain("2 topics")
  else
    await new HandMadeArchive(makeDirectoryStore(location)).add(
      [topicOf("jobs"), topicOf(WAITING)],
      [{ topicId: WAITING, batches: [batchAt([0])] }]
    )
  const restore = (topic: string, ...flags: Array<string>) => run("restore", location, "--topic", topic, ...flags)
  await run("topic", "delete", "jobs", "--yes")
  expect(await restore("jobs", "--dry-run")).toMatchObject({ code: 0 })
  await run("topic", "delete", WAITING, "--yes")
  expect(await restore("jobs=copy")).toMatchObject({ code: 0 })
  expect(await restore("jobs", "--dry-run")).toMatchObject({ code: 3 })
  expect(await restore("jobs")).toMatchObject({ code: 3, stderr: has(`--topic ${WAITING}`) })
  expect(await restore(WAITING)).toMatchObject({ code: 0 })
})

it.each([
  ["a topic that was being restored", { configs: { "import.source": "backup 0123" } }, {}],
  ["the last records of a partition", {}, { behindSinceMs: 1 }]
])("exits with 3, also with --verify-only, if the point lacks %s", async (name, fields, log) => {
  await using broker = await startBroker()
  const location = join(folder, name)
  await new HandMadeArchive(makeDirectoryStore(location)).add(
    [topicOf("whole"), topicOf("lacking", fields)],
    [{ topicId: "lacking", batches: [batchAt([0])], ...log }]
  )
  for (const flags of [["--verify-only"], []])
    expect(await at(broker)("restore", location, ...flags)).toMatchObject({ code: 3, stdout: has("data is missing") })
  expect(await at(broker)("restore", location, "--topic", "whole=copy")).toMatchObject({ code: 0 })
})

it("opens no topic that the archive's ACLs protect, unless it is told to", async () => {
  const location = join(folder, "secured")
  await using site = new Site()
  await site.start({ archive: location, config: { ...CLOSED, "allow.everyone.if.no.acl.found": true } })
  await site.run("topic", "create", "news", "salaries")
  await site.run("acl", "add", "hr", "read", "--topic", "salaries", "--yes")
  await site.node().admin.syncArchive()
  const restore = (...flags: Array<string>) => at(site)("restore", location, ...flags)
  expect(await restore("--topic", "news=news-copy")).toMatchObject({ code: 0 })
  expect(await restore("--topic", "salaries=copy")).toMatchObject({ code: 1, stderr: has("read them: copy.") })
  await site.run("acl", "add", "hr", "read", "--topic", "copy", "--yes")
  expect(await restore("--topic", "salaries=copy")).toMatchObject({ code: 0 })

  await using open = await startBroker()
  await using closed = await startBroker({ config: CLOSED })
  const words = ["restore", location, "--topic", "salaries"]
  expect(await at(open)(...words)).toMatchObject({ code: 1, stderr: has("It has no authorizer") })
  expect(await at(open)("restore", location, "--topic", "news")).toMatchObject({
    code: 1,
    stderr: has("no authorizer")
  })
  expect(await at(open)(...words, "--allow-unprotected")).toMatchObject({ code: 0 })
  expect(await at(closed)(...words)).toMatchObject({ code: 0 })
})
