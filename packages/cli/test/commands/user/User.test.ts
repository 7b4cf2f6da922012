import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { closeReasons } from "../../../../../test/support/CloseReasons.ts"
import { commandLine, rowsOf } from "../../../../../test/support/CommandLine.ts"
import { rejectionOf } from "../../../../../test/support/Reasons.ts"

let directory: string
let dataDir: string
let broker: EmbeddedBroker
let at: ReadonlyArray<string>

const passwordFile = (name: string, password: string): string => {
  const path = join(directory, name)
  writeFileSync(path, `${password}\n`)
  return path
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "chronik-users-"))
  dataDir = join(directory, "data")
  const left = await commandLine(
    ...["user", "add", "admin", "--data-dir", dataDir, "--new-password-file", passwordFile("admin", "first secret")]
  )
  expect(left).toMatchObject({ code: 0, stdout: expect.stringContaining("User admin can authenticate once") })
  expect(statSync(join(dataDir, "new-users", "admin.json")).mode & 0o777).toBe(0o600)
  const config = { listeners: "CLIENTS://127.0.0.1:0", "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT" }
  broker = await startEmbedded({ dataDir, durability: "unsafe-no-fsync", config })
  at = ["--bootstrap-server", broker.bootstrap, "--timeout", "5"]
})
afterAll(async () => {
  await broker.close()
  rmSync(directory, { recursive: true, force: true })
})

const as = (user: string, file: string) => ["--user", user, "--password-file", join(directory, file), ...at]

describe("user", () => {
  it("creates the first user before the first start", async () => {
    expect(readdirSync(join(dataDir, "new-users"))).toEqual([])
    const made = await commandLine("topic", "create", "t", ...as("admin", "admin"))
    expect(made).toMatchObject({ code: 0, stdout: expect.stringContaining("Topic t created") })
  })

  it("rejects a client without credentials or with a wrong password", async () => {
    const unknown = await commandLine("topic", "list", ...at)
    expect(unknown).toMatchObject({ code: 1, stderr: expect.stringContaining("To authenticate, pass --user") })
    passwordFile("wrong", "guessed")
    const rejected = await commandLine("topic", "list", ...as("admin", "wrong"))
    expect(rejected).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/Authentication with the broker \S+ failed/)
    })
  })

  it("adds, lists and removes other users", async () => {
    passwordFile("bob", "bob's secret")
    const file = ["--new-password-file", join(directory, "bob")]
    const added = await commandLine("user", "add", "bob", ...file, ...as("admin", "admin"))
    expect(added).toMatchObject({ code: 0, stdout: "User bob can now authenticate.\n" })
    expect((await commandLine("topic", "list", ...as("bob", "bob"))).code).toBe(0)
    const twice = await commandLine("user", "add", "bob", ...file, ...as("admin", "admin"))
    expect(twice).toMatchObject({ code: 1, stderr: expect.stringContaining("User bob already exists") })
    const listed = await commandLine("user", "list", ...as("admin", "admin"))
    expect(rowsOf(listed.stdout).slice(1)).toEqual([
      ["admin", "SCRAM-SHA-256, SCRAM-SHA-512"],
      ["bob", "SCRAM-SHA-256, SCRAM-SHA-512"]
    ])
    expect((await commandLine("user", "remove", "bob", ...as("admin", "admin"))).stdout).toBe("User bob removed.\n")
    expect(await commandLine("topic", "list", ...as("bob", "bob"))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("wrong credentials")
    })
  })

  it("changes a password while the broker runs, and closes connections that used the old password", async () => {
    const sasl = { mechanism: "scram-sha-512", username: "admin", password: "first secret" } as const
    const quiet = { logLevel: logLevel.NOTHING, retry: { retries: 0 } }
    const admin = new Kafka({ brokers: [broker.bootstrap], sasl, ...quiet }).admin()
    await admin.connect()
    const gone = new Promise((resolve) => admin.on("admin.disconnect", resolve))
    expect(await admin.listTopics()).toEqual(["t"])
    const file = passwordFile("second", "second secret")
    const reasons = await closeReasons(async () => {
      const changed = await commandLine("user", "passwd", "admin", "--data-dir", dataDir, "--new-password-file", file)
      expect(changed).toMatchObject({ code: 0, stdout: "User admin can now authenticate.\n" })
      await rejectionOf(admin.listTopics())
    })
    expect(reasons).toContain("User:admin was removed or has a new password")
    await admin.disconnect()
    await gone
    expect(await commandLine("topic", "list", ...as("admin", "admin"))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("wrong credentials")
    })
    expect((await commandLine("topic", "list", ...as("admin", "second"))).code).toBe(0)
  })
})
