/** What users see of a node whose limit "memory" is full. */
import { existsSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { PENDING_USERS } from "@chronik-effect/core/security/Credentials.ts"
import { pendingUserFile } from "@chronik-effect/core/security/PendingUser.ts"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { expect, it } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { Site } from "../support/Site.ts"

const ROOMY = { "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1 }
const FULL = { ...ROOMY, "stored.state.max.bytes": 1 }
const NO_ROOM = /There is no room for more .* the limit "memory"/

async function queueOf(site: Site) {
  const queue = await connectQueue({ brokers: [site.bootstrap] })
  site.cleanup.defer(() => queue.close({ timeoutMs: 0 }))
  return queue
}

it("an established queue gets its first retry, dead letter and delay, and a new worker leaves no topic", async () => {
  await using site = new Site()
  await site.start({ config: ROOMY })
  const outcomes: Array<string> = []
  const handle = ({ value }: { readonly value: unknown }) => (value === "bad" ? Promise.reject(new Error("bad")) : 0)
  const options = {
    retry: { delaysMs: [1] },
    onError: () => {},
    onAcknowledged: ({ value }: { readonly value: unknown }) => void outcomes.push(String(value))
  }
  const before = await queueOf(site)
  await before.send("jobs", "first")
  await before.work("jobs", handle, options)
  await expect.poll(() => outcomes).toEqual(["first"])
  await before.close()

  await site.restart({ config: FULL })
  const queue = await queueOf(site)
  await expect(queue.work("jobs", handle, { ...options, group: "new" })).rejects.toThrow(NO_ROOM)
  const dead = Promise.withResolvers()
  await queue.work("jobs", handle, { ...options, retry: { delaysMs: [1_000] }, onDead: dead.resolve })
  await queue.send("jobs", "bad")
  await queue.send("jobs", "late", { delayMs: 1_000 })
  await expect.poll(() => outcomes, { timeout: 30_000 }).toContain("late")
  expect(await dead.promise).toMatchObject({ value: "bad", attempt: 2 })
  await queue.close()
  expect(await site.run("transaction", "list")).toContain("queue.wait.jobs")
  expect(await site.run("topic", "list")).not.toContain("dlq.new")
})

it("the commands name the limit, also if the broker's response cannot", async () => {
  await using site = new Site()
  await site.start({ config: ROOMY })
  await site.run("topic", "create", "old")
  await site.restart({ config: FULL })
  const records = join(site.folder, "records")
  writeFileSync(records, "a\n")
  const errorOf = async (...argv: Array<string>) => (await commandLine(...argv, "-b", site.bootstrap)).stderr
  expect(await errorOf("produce", "new", "--file", records, "--timeout", "1")).toMatch(NO_ROOM)
  expect(await errorOf("group", "reset", "new", "--topic", "old", "--to-earliest", "--execute", "--yes")).toMatch(
    /POLICY_VIOLATION.*limit "memory".*doctor/
  )
})

it("a user file that finds no room stays, and is imported once there is room", async () => {
  await using site = new Site()
  const listeners = [
    { name: "PLAIN", host: "127.0.0.1", port: 0, protocol: "PLAINTEXT" },
    { name: "USERS", host: "127.0.0.1", port: 0, protocol: "SASL_PLAINTEXT" }
  ] as const
  const password = join(site.folder, "password")
  writeFileSync(password, "secret")
  await commandLine("user", "add", "alice", "--data-dir", site.dataDir(), "--new-password-file", password)
  await site.start({ listeners, config: FULL })
  expect(existsSync(join(site.dataDir(), PENDING_USERS, pendingUserFile("alice")))).toBe(true)
  expect(await site.run("doctor")).toMatch(/Cannot import the user file .* no room for more users/)
  await site.restart({ listeners, config: ROOMY })
  expect(await site.run("user", "list")).toContain("alice")
})
