/** A denial advises `acl add` commands. Run as printed, they make the denied operation succeed, and grant no more than it needs. */

import { execFileSync } from "node:child_process"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { openTransactions } from "@chronik-effect/client/produce/Transactions.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { commandLine } from "../support/CommandLine.ts"

const PASSWORD = "correct-horse"

let directory: string
let broker: Awaited<ReturnType<typeof startEmbedded>>
let users = 0

const as = (user: string, ...words: ReadonlyArray<string>) =>
  commandLine(...words, "-b", broker.bootstrap, "--user", user, "--password-file", join(directory, "password"))

async function asRoot(...words: ReadonlyArray<string>): Promise<void> {
  expect(await as("root", ...words)).toMatchObject({ code: 0 })
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "chronik-denials-"))
  writeFileSync(join(directory, "password"), PASSWORD)
  writeFileSync(join(directory, "records"), "book\n")
  broker = await startEmbedded({
    users: { root: PASSWORD },
    adminPort: 0,
    config: { "authorizer.class.name": "standard", "super.users": "User:root" }
  })
  await asRoot("topic", "create", "orders", "doomed", "growing", "--partitions", "1")
  await asRoot("topic", "create", "jobs", "--partitions", "1", "--config", "retention.unfinished=keep")
  await asRoot("produce", "orders", "--file", join(directory, "records"))
  for (const group of ["idle", "doomed"]) await asRoot("consume", "orders", "--group", group)
})
afterAll(async () => {
  await broker.close()
  rmSync(directory, { recursive: true, force: true })
})

async function newUser(): Promise<string> {
  const user = `user${++users}`
  await broker.adminClient.setPassword({ user, password: PASSWORD })
  return user
}

/** Runs the commands that a message advises, as a shell splits them. Returns them without their common start. */
async function follow(message: string, user: string): Promise<string> {
  const commands = message.match(/(?<=with ")chronik-effect acl add .*(?="\.)/)?.[0].split('" and "') ?? []
  expect(commands, message).not.toEqual([])
  for (const command of commands) {
    const words = execFileSync("sh", ["-c", `printf '%s\\n' ${command}`], { encoding: "utf8" }).split("\n")
    await asRoot(...words.slice(1, -1), "--yes")
  }
  return commands.map((command) => command.replace(`chronik-effect acl add User:${user} `, "")).join("; ")
}

/** Returns the advice of each denial, until the command succeeds. */
async function grantsFor(user: string, words: ReadonlyArray<string>): Promise<ReadonlyArray<string>> {
  const grants: Array<string> = []
  while (grants.length < 3) {
    const { code, stderr } = await as(
      user,
      ...words.map((word) => (word === "FILE" ? join(directory, "records") : word))
    )
    if (code === 0) break
    grants.push(await follow(stderr, user))
  }
  return grants
}

it.each<[string, ...Array<string>]>([
  ["produce orders --file FILE", "write --topic orders"],
  // The broker hides from this user that the topic is missing.
  ["produce fresh --file FILE", "write --topic fresh", "create --topic fresh"],
  ["consume orders", "read --topic orders"],
  ["consume orders --group billing", "read --topic orders --group billing"],
  ["consume jobs --group workers --share --dry-run", "read --topic jobs --group workers"],
  ["topic create made", "create --topic made"],
  ["topic describe orders", "describe,describe-configs --topic orders"],
  ["topic alter growing --partitions 2", "alter --topic growing"],
  ["topic delete-records growing --all", "delete --topic growing"],
  ["topic delete doomed --yes", "delete --topic doomed"],
  ["config describe topic orders", "describe-configs --topic orders"],
  ["config alter group idle --set share.auto.offset.reset=earliest", "alter-configs --group idle"],
  ["group describe idle", "describe --group idle"],
  ["group reset idle --topic orders:0 --to-earliest --execute", "read --group idle --topic orders"],
  ["group delete-offsets idle --topic orders --yes", "delete --group idle; read --topic orders"],
  ["group delete doomed", "delete --group doomed"],
  ["user list", "describe --cluster"],
  ["acl list", "describe --cluster"],
  ["acl add nobody read --topic nothing", "alter --cluster"],
  ["quota list", "describe-configs --cluster"],
  ["quota set --for-user nobody producer_byte_rate=10MB", "alter-configs --cluster"]
])("%s", async (command, ...grants) => {
  expect(await grantsFor(await newUser(), command.split(" "))).toEqual(grants)
})

it("leaves out what the user already has", async () => {
  const user = await newUser()
  await asRoot("acl", "add", user, "read", "--topic", "orders")
  await asRoot("acl", "add", user, "describe", "--group", "partly")
  expect(await grantsFor(user, ["consume", "orders", "--group", "partly"])).toEqual(["read --group partly"])
})

it.each(["it's $(all) mine; really", 'a "b"', "--cluster"])("quotes the group %s", async (group) => {
  expect(await grantsFor(await newUser(), ["consume", "orders", `--group=${group}`])).toHaveLength(1)
})

it.each(["*", "team-*"])("advises no command that would read the group %s as a pattern", async (group) => {
  const { stderr } = await as(await newUser(), "consume", "orders", "--group", group)
  expect(stderr).toContain(`"read" on the group "${group}". Because of that name, "acl add" cannot grant exactly this.`)
})

it("doctor shows a failed check after the conditions, which may be its cause", async () => {
  const { stdout } = await as(await newUser(), "doctor", "--write")
  expect(stdout).toMatch(/were not checked.*The test write has failed/s)
})

it("doctor's test write advises a prefix, because its topic has another name in every run", async () => {
  const user = await newUser()
  const { stdout } = await as(user, "doctor", "--write")
  expect(await follow(stdout, user)).toBe("create,write,read,delete --topic 'chronik-doctor-*'")
  expect(await as(user, "doctor", "--write")).toMatchObject({ code: 0, stderr: "" })
})

const messageOf = (call: Promise<unknown>): Promise<string> => call.then(String, ({ message }: Error) => message)

it("the queue advises a sender and a worker", async () => {
  const user = await newUser()
  const sasl = { mechanism: "SCRAM-SHA-256", username: user, password: PASSWORD } as const
  await using queue = await connectQueue({ brokers: [broker.bootstrap], sasl })
  const missing = [{ operation: "write", resourceType: "topic", resource: "jobs" }]
  await expect(queue.send("jobs", "a")).rejects.toMatchObject({ reason: { principal: `User:${user}`, missing } })
  expect(await follow(await messageOf(queue.send("jobs", "a")), user)).toBe("write --topic jobs")
  await queue.send("jobs", "a")
  const work = () =>
    queue.work("jobs", () => {}, { group: "mail", configureGroup: false, deadLetter: false, onError: () => {} })
  expect(await follow(await messageOf(work()), user)).toBe("read --topic jobs --group mail")
  await work()
})

it("the admin client advises its user", async () => {
  const user = await newUser()
  const admin = connectAdmin({ address: broker.admin!, user, password: PASSWORD })
  expect(await follow(await messageOf(admin.topic({ topic: "orders" })), user)).toBe("describe --topic orders")
  await admin.topic({ topic: "orders" })
})

it("a transaction names each permission that it lacks", async () => {
  const user = await newUser()
  await asRoot("acl", "add", user, "write", "--transactional-id", "mover", "--yes")
  await asRoot("acl", "add", user, "describe", "--topic", "orders", "--group", "mover", "--yes")
  const place = { topic: "orders", partition: 0 }
  const denial = Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap: broker.bootstrap, login: { user, password: PASSWORD } })
    const transactions = yield* openTransactions(client, { transactionalId: "mover", timeoutMs: 60_000 })
    const { error } = yield* Effect.flip(
      transactions!.commit({
        batches: [{ ...place, records: [{ value: Buffer.from("book") }] }],
        offsets: { groupId: "mover", memberId: "", generationId: -1, positions: [{ ...place, offset: 0 }] }
      })
    )
    return error.message
  }).pipe(Effect.scoped)
  for (const grant of ["read --group mover", "read --topic orders", "write --topic orders"])
    expect(await follow(await Effect.runPromise(denial), user)).toBe(grant)
})
